//! Recognizes secrets by how they look, without a definition that says where they are.

/// The starts of the messages of SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628).
const TOKEN_STARTS: [&[u8]; 6] = [b"n,", b"y,", b"p=", b"c=", b"r=", b"v="];
/// The object identifier of Kerberos, near the start of a GSSAPI token (RFC 4121).
const KERBEROS: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
/// What stands in SCRAM, in OAUTHBEARER, in a JSON Web Token, in a JAAS entry and in a key.
const MARKS: [&str; 8] = ["n,,", "c=biws", ",p=", ",s=", "Bearer ", "eyJ", "LoginModule", "PRIVATE KEY"];

/// Whether the name of a config suggests a secret, in any broker.
pub fn names_secret(config: &str) -> bool {
    /// Parts of a word.
    const STEMS: [&str; 9] =
        ["password", "passwd", "passphrase", "secret", "credential", "token", "jaas", "userinfo", "connectionstring"];
    const WORDS: [&str; 11] = ["keys", "pass", "pwd", "pw", "pin", "sas", "hmac", "salt", "jwt", "bearer", "license"];
    /// A name with such a last word says something about a secret, as `delegation.token.max.lifetime.ms` does.
    const ABOUT: &str = "algorithm bytes class converter count days deserializer dir enable enabled endpoint factor file \
                         format hours id interval iterations length location mechanism mechanisms method minutes mode ms \
                         name path policy protocol provider sec seconds serializer size source strategy timeout type uri \
                         url validation version";
    let mut words = vec![String::new()];
    for (before, letter) in " ".chars().chain(config.chars()).zip(config.chars()) {
        if !letter.is_ascii_alphanumeric() || before.is_ascii_lowercase() && letter.is_ascii_uppercase() {
            words.push(String::new());
        }
        words
            .last_mut()
            .into_iter()
            .for_each(|word| word.extend(letter.is_ascii_alphanumeric().then(|| letter.to_ascii_lowercase())));
    }
    let joined = words.concat();
    let is_named = STEMS.iter().any(|stem| joined.contains(stem))
        || words.iter().any(|word| word.ends_with("key") || WORDS.contains(&word.as_str()))
        || joined.ends_with("authorization");
    is_named && !words.last().is_some_and(|last| ABOUT.split(' ').any(|about| about == last))
}

/// Whether a text has a secret inside: an option such as `password="..."`, a URL with a login, a token or a key.
pub(super) fn has_secret_inside(text: &[u8]) -> bool {
    let text = String::from_utf8_lossy(text);
    let has_option = text.rsplit_once(['=', ':']).is_some_and(|(before, _)| {
        before
            .split(['=', ':'])
            .filter_map(|part| names(part.trim_end_matches([' ', '"', '\''])).next_back())
            .any(names_secret)
    });
    let has_login = |address: &str| address.split_once('@').is_some_and(|(login, _)| login.contains(':'));
    has_option
        || text.split("://").skip(1).filter_map(|rest| rest.split_whitespace().next()).any(has_login)
        || MARKS.iter().any(|mark| text.contains(mark))
}

fn names(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"._-".contains(letter))
}

/// Whether the bytes look like a SASL token without a header, as they follow SaslHandshake version 0.
pub fn is_raw_token(bytes: &[u8]) -> bool {
    let is_text = || bytes.iter().all(|byte| !(2..b' ').contains(byte));
    // PLAIN has two NULs, between the identity, the user and the password (RFC 4616).
    let is_plain = || bytes.iter().filter(|byte| **byte == 0).count() == 2 && !bytes.starts_with(&[0, 0]);
    let is_kerberos = || (2..=5).any(|at| bytes.get(at..).is_some_and(|rest| rest.starts_with(KERBEROS)));
    is_text() && (TOKEN_STARTS.iter().any(|start| bytes.starts_with(start)) || is_plain())
        || bytes.starts_with(b"\x60") && is_kerberos()
}

/// Each run of bytes that are no control characters, with its offset.
fn texts(bytes: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
    let runs = bytes.chunk_by(|one, next| (*one >= b' ') == (*next >= b' '));
    runs.scan(0, |at, run| Some((std::mem::replace(at, *at + run.len()), run))).filter(|(_, run)| run[0] >= b' ')
}

/// Returns the offset of the first SASL token, or of another text with a secret, anywhere in the bytes.
pub(super) fn first_token(bytes: &[u8]) -> Option<usize> {
    let is_text = |text: &[u8]| str::from_utf8(text).is_ok();
    // A string of 32 letters or more has a letter as its length.
    let is_string = |text: &[u8]| {
        let length = 1 + text[1..].iter().take_while(|byte| byte.is_ascii()).count();
        [length - 1, length].contains(&usize::from(text[0]))
    };
    let mut user: Option<(usize, &[u8])> = None;
    let in_text = texts(bytes).find_map(|(at, text)| {
        let is_plain = |(start, user): &(usize, &[u8])| {
            let is_password =
                text.iter().take_while(|byte| byte.is_ascii()).count() >= 3 || text.len() >= 3 && is_text(text);
            start + user.len() + 1 == at
                && bytes[at - 1] == 0
                && is_password
                && !(is_string(text) && (user.len() <= 2 || is_string(user)))
        };
        let before =
            std::mem::replace(&mut user, ((at == 0 || bytes[at - 1] == 0) && is_text(text)).then_some((at, text)));
        before
            .filter(is_plain)
            .map(|(start, _)| start)
            .or_else(|| (text.len() >= 4 && has_secret_inside(text)).then_some(at))
    });
    in_text.into_iter().chain(bytes.windows(KERBEROS.len()).position(|part| part == KERBEROS)).min()
}

/// Returns the offset after the first name of a secret config. Unless a config is expected, only a name of several words
/// counts.
pub(super) fn after_secret_name(bytes: &[u8], is_expected: bool) -> Option<usize> {
    texts(bytes).filter(|(_, text)| text.len() >= 3).find_map(|(at, text)| {
        // The length of the value, and the value, may go on in the same text.
        let is_in_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"._-".contains(byte);
        let mut end = at;
        text.split(|byte| !is_in_name(byte)).find_map(|word| {
            let start = end;
            end += word.len() + 1;
            let name = str::from_utf8(word).ok().filter(|name| is_expected || name.contains(['.', '_']))?;
            let longest = name.len().min(256);
            names_secret(name).then(|| start + (1..=longest).find(|end| names_secret(&name[..*end])).unwrap_or(longest))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_secret_by_any_of_its_words() {
        let secret = "ssl.key.password cloud_storage_secret_key cloud_storage_access_key S3.SecretAccessKey apiKey \
                      basic.auth.user.info azure.storage.connection.string ssl.key.pem gcs.credentials.json db.pwd \
                      listener.name.a.plain.sasl.jaas.config password.encoder.old.secret admin-password-hash auth_token_value";
        let plain = "retention.ms delegation.token.max.lifetime.ms ssl.keystore.type sasl.oauthbearer.token.endpoint.url \
                     password.encoder.iterations key.serializer ssl.keymanager.algorithm cleanup.policy bypass.cache";
        for (names, is_secret) in [(secret, true), (plain, false)] {
            names.split(' ').for_each(|name| assert_eq!(names_secret(name), is_secret, "{name}"));
        }
    }

    #[test]
    fn a_value_is_secret_by_what_it_holds() {
        for (text, is_secret) in [
            ("a.PlainLoginModule required user_me=\"a\";", true),
            ("user=me;Password = a", true),
            (r#"{"private_key": "a"}"#, true),
            ("postgres://me:a@db/orders", true),
            ("PLAINTEXT://a:9092,SSL://a:9093", false),
            ("0:1,1:2", false),
            ("Unknown topic config name: no.such.key", false),
        ] {
            assert_eq!(has_secret_inside(text.as_bytes()), is_secret, "{text}");
        }
    }
}
