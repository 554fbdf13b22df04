//! Gets the token for OAUTHBEARER as a client's file says: from an OIDC provider (KIP-768), from a file, or unsecured (KIP-255).

use super::config::{Config, UNSECURED};
use super::damage::first_word;
use super::tokens::{self, Effort, Token};
use crate::cmd::keystore::Stores;
use anyhow::{Context as _, anyhow};
use base::interrupt::{interrupted, pause};
use base::peer::Renew;
use base::{files, output};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde_json::{Value as Json, json};
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The names of each setting in Java's properties, in JAAS, in librdkafka and in Strimzi.
const URL: [&str; 2] = ["sasl.oauthbearer.token.endpoint.url", "oauth.token.endpoint.uri"];
const ID: [&str; 4] =
    ["sasl.oauthbearer.client.credentials.client.id", "clientId", "sasl.oauthbearer.client.id", "oauth.client.id"];
const SECRET: [&str; 4] = [
    "sasl.oauthbearer.client.credentials.client.secret",
    "clientSecret",
    "sasl.oauthbearer.client.secret",
    "oauth.client.secret",
];
const SCOPE: [&str; 3] = ["sasl.oauthbearer.scope", "scope", "oauth.scope"];
const AUDIENCE: [&str; 1] = ["oauth.audience"];
const CA: [&str; 2] = ["https.ca.location", "https.ca.pem"];
const ENCODES: [&str; 1] = ["sasl.oauthbearer.header.urlencode"];
const TOKEN: [&str; 1] = ["oauth.access.token"];
/// The first pause between two attempts, and the time for all of them.
const BACKOFF: [&str; 2] = ["sasl.login.retry.backoff.ms", "sasl.login.retry.backoff.max.ms"];

/// The HTTP statuses after which Apache Kafka's client does not ask the provider again.
const FINAL_STATUSES: [u16; 17] = [400, 401, 402, 403, 404, 405, 406, 407, 409, 410, 411, 412, 413, 414, 415, 501, 505];
/// The exit codes of curl for a name, a connection or a transfer that failed.
const OF_NETWORK: [i32; 9] = [5, 6, 7, 18, 28, 35, 52, 55, 56];
/// The exit code of curl for a certificate that it does not trust.
const UNTRUSTED: i32 = 60;

fn setting(config: &Config, names: &[&str]) -> Option<String> {
    names.iter().find_map(|name| config.get(name).or(config.jaas.get(*name).map(String::as_str))).map(str::to_owned)
}

/// Whether [`source`] follows this key or JAAS option.
pub fn follows(config: &Config, key: &str) -> bool {
    let handler = config.get(key).filter(|_| key == "sasl.login.callback.handler.class");
    let is_usual = |class: &str| {
        class.ends_with(".OAuthBearerLoginCallbackHandler") || class.ends_with(".JaasClientOauthLoginCallbackHandler")
    };
    let others = ["sasl.oauthbearer.method", "sasl.oauthbearer.config", "enable.sasl.oauthbearer.unsecure.jwt"];
    [&URL[..], &ID, &SECRET, &SCOPE, &AUDIENCE, &CA, &ENCODES, &TOKEN, &BACKOFF, &others].concat().contains(&key)
        || key.starts_with(UNSECURED)
        || config.jaas.contains_key(key) && of_truststore(key).is_some()
        || handler.is_some_and(is_usual)
}

/// Returns the file's way to get a token, if it has one. The provider's certificate may also come from `ca`.
pub fn source(config: &Config, ca: Option<&Path>) -> anyhow::Result<Option<Renew>> {
    if let Some(token) = setting(config, &TOKEN) {
        return Ok(Some(renewing(move || Ok(token.clone()))));
    }
    let Some(url) = setting(config, &URL) else {
        let options: Vec<_> = config
            .jaas
            .iter()
            .filter_map(|(name, value)| Some((name.strip_prefix(UNSECURED)?.to_owned(), value.clone())))
            .collect();
        return Ok((!options.is_empty()).then(|| renewing(move || unsecured(&options))));
    };
    if let Some(path) = url.strip_prefix("file://").or(url.strip_prefix("file:")).map(str::to_owned) {
        let read = move || {
            files::read_text(Path::new(&path))
                .map(|text| text.trim().to_owned())
                .map_err(|error| anyhow!("{}: {}: {error}", URL[0], first_word(&path)))
        };
        return Ok(Some(renewing(read)));
    }
    let missing = || format!("{} needs a client id and a client secret", URL[0]);
    let mut credentials =
        [setting(config, &ID).with_context(missing)?, setting(config, &SECRET).with_context(missing)?];
    if setting(config, &ENCODES).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        credentials = credentials.map(|text| url_encoded(&text));
    }
    let field = |(name, keys): (&str, &[&str])| Some(format!("&{name}={}", url_encoded(&setting(config, keys)?)));
    let scope: String = [("scope", &SCOPE[..]), ("audience", &AUDIENCE)].into_iter().filter_map(field).collect();
    let basic = base64::engine::general_purpose::STANDARD.encode(credentials.join(":"));
    let request = vec![
        ("url", url),
        ("header", format!("Authorization: Basic {basic}")),
        ("data", format!("grant_type=client_credentials{scope}")),
    ];
    let own = authorities(config)?;
    let ca = ca.map(|path| path.display().to_string()).filter(|_| own.is_none());
    let backoff = Backoff::of(config)?;
    let attempt = move || {
        fetch_trusting(own.as_deref(), &request).or_else(|refusal| match &ca {
            Some(ca) if refusal.is_of_certificate => fetch(&[&request[..], &[("cacert", ca.clone())]].concat()),
            _ => Err(refusal),
        })
    };
    Ok(Some(tokens::kept(move |effort| match effort {
        Effort::OneAttempt => attempt().map_err(|refusal| refusal.error),
        Effort::WithRetries => backoff.retry(&attempt),
    })))
}

/// Why a request for a token failed.
struct Refusal {
    error: anyhow::Error,
    /// Whether the same request may succeed later.
    is_retriable: bool,
    is_of_certificate: bool,
}

impl From<anyhow::Error> for Refusal {
    fn from(error: anyhow::Error) -> Refusal {
        Refusal { error, is_retriable: false, is_of_certificate: false }
    }
}

/// The pauses between attempts double, until their time is up (KIP-768).
#[derive(Clone, Copy)]
struct Backoff {
    first: Duration,
    in_all: Duration,
}

impl Backoff {
    fn of(config: &Config) -> anyhow::Result<Backoff> {
        let read = |key: &str, default| {
            let number = config.get(key).map_or(Ok(default), |text| text.parse::<u32>());
            number.map(|number| Duration::from_millis(number.into())).map_err(|_| anyhow!("{key} is not a number"))
        };
        let first = read(BACKOFF[0], 100)?.max(Duration::from_millis(1));
        Ok(Backoff { first, in_all: read(BACKOFF[1], 10_000)? })
    }

    fn retry(self, attempt: &dyn Fn() -> Result<Token, Refusal>) -> anyhow::Result<Token> {
        let (deadline, mut wait) = (Instant::now() + self.in_all, self.first);
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            match attempt() {
                Err(refusal) if refusal.is_retriable && !left.is_zero() && !interrupted() => {
                    output::verbose(format_args!("retrying after: {}", refusal.error));
                    pause(wait.min(left));
                    wait *= 2;
                }
                result => return result.map_err(|refusal| refusal.error),
            }
        }
    }
}

fn renewing(get: impl Fn() -> anyhow::Result<String> + Send + Sync + std::panic::RefUnwindSafe + 'static) -> Renew {
    Arc::new(move || get().map_err(|error| error.to_string()))
}

/// The key of a truststore that a JAAS option stands for. Strimzi's options have a prefix.
fn of_truststore(option: &str) -> Option<&str> {
    Some(option.strip_prefix("oauth.").unwrap_or(option)).filter(|key| key.starts_with("ssl.truststore."))
}

/// The certificates that the file trusts for the provider, as PEM.
fn authorities(config: &Config) -> anyhow::Result<Option<Vec<u8>>> {
    let of_jaas = config.jaas.iter().filter_map(|(name, value)| Some((of_truststore(name)?, value.as_str())));
    let keys = ["ssl.ca.location", "ssl.truststore.certificates"].into_iter().zip(CA);
    let others = keys.filter_map(|(key, own)| Some((key, config.get(own)?)));
    let settings = of_jaas.chain(others).map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    Ok(Stores(&settings).authorities().map_err(anyhow::Error::msg)?.map(|pem| pem.text))
}

/// Like [`fetch`]. If there are `authorities`, curl trusts them.
fn fetch_trusting(authorities: Option<&[u8]>, request: &[(&str, String)]) -> Result<Token, Refusal> {
    let Some(text) = authorities else { return fetch(request) };
    let file = tempfile::NamedTempFile::new().and_then(|file| std::fs::write(&file, text).map(|()| file));
    let file = file.map_err(|error| anyhow!("cannot write the provider's certificates for curl: {error}"))?;
    fetch(&[request, &[("cacert", file.path().display().to_string())]].concat())
}

fn url_encoded(text: &str) -> String {
    let encoded = |byte: u8| {
        if byte.is_ascii_alphanumeric() || b"-._*".contains(&byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    text.bytes().map(encoded).collect()
}

/// The scheme, the host and the path of a URL. Its other parts may hold a secret.
fn without_login(url: &str) -> String {
    let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
    let place = rest.rsplit('@').next().unwrap_or_default();
    let place = place.split(|mark: char| mark.is_whitespace() || "?#;,".contains(mark)).next().unwrap_or_default();
    if scheme.is_empty() { place.to_owned() } else { format!("{}://{place}", first_word(scheme)) }
}

/// Requests a token with curl, which knows the machine's proxies.
fn fetch(request: &[(&str, String)]) -> Result<Token, Refusal> {
    let failed = |why: &str| {
        anyhow!("cannot get a token from {}: {}", without_login(&request[0].1), base::peer::cut(why.trim()))
    };
    let run = || {
        let mut curl = Command::new("curl");
        curl.args([
            "-q",
            "--silent",
            "--show-error",
            "--globoff",
            "--proto",
            "=http,https",
            "--max-time",
            "30",
            "--max-filesize",
            "1M",
            "--write-out",
            "\\n%{http_code}",
        ]);
        // The secret goes through a pipe, because every user on the machine can see arguments.
        let mut curl =
            curl.args(["--config", "-"]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let lines: String = request.iter().map(|(option, value)| format!("{option} = {}\n", json!(value))).collect();
        curl.stdin.take().map_or(Ok(()), |mut input| input.write_all(lines.as_bytes()))?;
        curl.wait_with_output()
    };
    let output = run().map_err(|error| failed(&format!("curl did not start: {error}")))?;
    if !output.status.success() {
        let code = output.status.code().unwrap_or_default();
        return Err(Refusal {
            error: failed(&String::from_utf8_lossy(&output.stderr)),
            is_retriable: OF_NETWORK.contains(&code),
            is_of_certificate: code == UNTRUSTED,
        });
    }
    let output = String::from_utf8_lossy(&output.stdout);
    let (body, status) = output.rsplit_once('\n').unwrap_or_default();
    let (answer, status) = (serde_json::from_str::<Json>(body), status.parse().unwrap_or(0));
    let is_success = (200..300).contains(&status);
    let why = match &answer {
        Ok(answer) if let Some(token) = Token::of_response(answer).filter(|_| is_success) => return Ok(token),
        Ok(answer) => {
            let said = ["error", "error_description"].map(|key| answer[key].as_str().unwrap_or_default()).join(" ");
            format!("HTTP {status}: the answer has no access_token. {said}")
        }
        Err(_) if is_success => format!("HTTP {status}: the answer is not JSON"),
        Err(_) => format!("HTTP {status}"),
    };
    Err(Refusal { is_retriable: !is_success && !FINAL_STATUSES.contains(&status), ..failed(&why).into() })
}

/// Makes a token without a signature, which only a test broker accepts.
fn unsecured(options: &[(String, String)]) -> anyhow::Result<String> {
    let now = chrono::Utc::now().timestamp();
    let mut claims = json!({ "iat": now, "exp": now + 3600 });
    for (name, value) in options {
        let number = || value.parse::<f64>().map_err(|_| anyhow!("{UNSECURED}{name} is not a number"));
        match name.split_once("Claim_") {
            Some(("String", claim)) => claims[claim] = json!(value),
            Some(("Number", claim)) => claims[claim] = json!(number()?),
            // The first character is the separator.
            Some(("List", claim)) => claims[claim] = value.split(value.chars().next().unwrap_or(',')).skip(1).collect(),
            _ if name == "LifetimeSeconds" => claims["exp"] = json!(now as f64 + number()?),
            _ => {}
        }
    }
    Ok(format!("{}.{}.", BASE64.encode(r#"{"alg":"none"}"#), BASE64.encode(claims.to_string())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_shows_no_secret_of_a_url() {
        for url in
            ["https://id:hun/ter@a:1/token", "https://a:1/token?client_secret=hunter2", "https://a:1/token hunter2"]
        {
            assert_eq!(without_login(url), "https://a:1/token");
        }
    }
}
