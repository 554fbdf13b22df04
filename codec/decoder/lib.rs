//! The WebAssembly decoder for the protocol explorer's `decode.html`. The page passes the input and reads the output
//! one byte at a time. This needs no pointers and is fast enough for pasted data.

use codec::{ApiKey, ApiVersion, MessageKind, MessageSpec, Protocol};
use show::{Message, Parts, escaped};
use std::fmt::Write as _;
use std::sync::{Mutex, PoisonError};

/// The input before [`decode`], and the output after it.
static TEXT: Mutex<Vec<u8>> = Mutex::new(Vec::new());

/// Appends one byte to the input. The first line of the input is `request` or `response NAME VERSION`. The rest is the
/// message, in any text format that `kafka-conform decode` accepts.
#[unsafe(no_mangle)]
pub extern "C" fn put(byte: u8) {
    TEXT.lock().unwrap_or_else(PoisonError::into_inner).push(byte);
}

/// Decodes the input and returns the number of bytes of HTML to [`get`].
#[unsafe(no_mangle)]
pub extern "C" fn decode() -> usize {
    let mut text = TEXT.lock().unwrap_or_else(PoisonError::into_inner);
    let html = page_part(&String::from_utf8_lossy(&text));
    *text = html.unwrap_or_else(|error| format!("<p class=\"bad\">{}</p>", escaped(&error))).into_bytes();
    text.len()
}

/// Returns one byte of the output. Reading the last byte clears the buffer for the next input.
#[unsafe(no_mangle)]
pub extern "C" fn get(at: usize) -> u8 {
    let mut text = TEXT.lock().unwrap_or_else(PoisonError::into_inner);
    let byte = text.get(at).copied().unwrap_or_default();
    if at + 1 >= text.len() {
        text.clear();
    }
    byte
}

/// Renders a one-line summary, followed by the output of [`show::message_html`].
fn page_part(text: &str) -> Result<String, String> {
    let (what, bytes) = text.split_once('\n').ok_or("the input is empty")?;
    let bytes = show::pasted::parse(bytes)?;
    let protocol = definitions::bundled();
    let (spec, version) = meant(protocol, what, &bytes)?;
    let (parts, mut redacted) = (Parts { size: true, header: true }, Vec::new());
    let message = Message::read(protocol, spec, version, parts, &bytes).map_err(|error| error.to_string())?;
    let explained = (!message.is_valid()).then(|| Message::explained(protocol, spec, version, &bytes)).flatten();
    let message = explained.unwrap_or(message);
    let has_secret = !message.secrets().is_empty();
    let message = message.redacted(&mut redacted);
    let (class, verdict) = match (message.errors().is_empty() && message.mistakes().is_empty(), message.is_valid()) {
        (false, _) => ("bad", "invalid"),
        (true, false) => ("odd", "acceptable, not valid"),
        (true, true) => ("good", "valid"),
    };
    let mut html = format!("<p class=\"{class}\">{} v{version}, {} bytes: {verdict}</p>\n", spec.name, bytes.len());
    let mistakes = message.mistakes().iter().map(ToString::to_string);
    for error in mistakes.chain(message.errors().iter().map(ToString::to_string)) {
        let _ = writeln!(html, "<p class=\"bad\">{}</p>", escaped(&error));
    }
    if !message.errors().is_empty()
        && let Some(how) = show::otherwise(protocol, spec, version, parts, &bytes)
    {
        let _ = writeln!(html, "<p>The bytes are valid {}.</p>", escaped(&how));
    }
    if has_secret {
        html.push_str(
            "<p>Asterisks replace secrets. <code>kafka-conform decode --show-secrets</code> shows them.</p>\n",
        );
    }
    Ok(html + &show::message_html(&message, protocol))
}

/// Determines the message and its version. For a request, both come from the frame itself.
fn meant<'p>(protocol: &'p Protocol, what: &str, bytes: &[u8]) -> Result<(&'p MessageSpec, ApiVersion), String> {
    let (spec, version) = match what.split(' ').collect::<Vec<_>>()[..] {
        ["response", name, version] => {
            let version = version.parse().map_err(|_| format!("invalid version {version:?}"))?;
            (protocol.api(name, MessageKind::Response), ApiVersion(version))
        }
        _ => {
            let number = |at: usize| bytes.get(at..at + 2).map_or(-1, |two| i16::from_be_bytes([two[0], two[1]]));
            (protocol.api_by_key(ApiKey(number(4)), MessageKind::Request), ApiVersion(number(6)))
        }
    };
    let spec = spec.ok_or("unknown API key: check that the bytes are a request that starts with its 4-byte size")?;
    if !spec.valid_versions.contains(version) {
        return Err(format!("{} has no version {version}; its versions are {}", spec.name, spec.valid_versions));
    }
    Ok((spec, version))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(text: &str) -> String {
        text.bytes().for_each(|byte| put(byte));
        String::from_utf8((0..decode()).map(|at| get(at)).collect()).unwrap()
    }

    #[test]
    fn a_page_gives_text_and_takes_html() {
        let request = answer("request\n0000001000120003 00000001 ffff 00 02 78 02 31 00");
        assert!(request.contains("ApiVersionsRequest v3, 20 bytes: valid"), "{request}");
        assert!(answer("response ApiVersions 3\n00000004 00000001").contains("invalid"));
        assert!(answer("request\nzz").contains("class=\"bad\""));
        // A PLAIN login, and the same bytes in a field that is no secret.
        assert!(!answer("request\n00000013 0024 0000 00000001 ffff 00000005 0061006162").contains(">62<"));
        assert!(answer("request\n00000011 000a 0000 00000001 ffff 0005 0061006162").contains(">62<"));
        assert!(answer("").contains("the input is empty"));
    }
}
