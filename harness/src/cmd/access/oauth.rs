//! Gets the token for OAUTHBEARER as a client's file says: from an OIDC provider (KIP-768), from a file, or unsecured (KIP-255).

use super::config::{Config, UNSECURED};
use super::damage::first_word;
use super::https;
use super::tokens::{self, Effort, Token};
use crate::cmd::keystore::Stores;
use anyhow::{Context as _, anyhow};
use base::interrupt::{interrupted, pause};
use base::peer::Renew;
use base::wire::tls::{Options, Pem, tls_error};
use base::{files, output};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value as Json, json};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use ureq::Error;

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
/// The bytes that a form escapes.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'*');
const LONGEST_ANSWER: u64 = 1 << 20;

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
        credentials = credentials.map(|text| utf8_percent_encode(&text, ESCAPED).to_string());
    }
    let optional = [("scope", &SCOPE[..]), ("audience", &AUDIENCE)].into_iter();
    let optional = optional.filter_map(|(name, keys)| Some((name, setting(config, keys)?)));
    let form = Vec::from_iter([("grant_type", "client_credentials".to_owned())].into_iter().chain(optional));
    let login = format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(credentials.join(":")));
    let trust = match authorities(config)? {
        None => Options {
            ca: ca.map(Pem::read).transpose().map_err(anyhow::Error::msg)?,
            with_system_ca: true,
            ..Options::default()
        },
        own => Options { ca: own, ..Options::default() },
    };
    let backoff = Backoff::of(config)?;
    let attempt = move || fetch(&url, &login, &form, &trust);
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
fn authorities(config: &Config) -> anyhow::Result<Option<Pem>> {
    let of_jaas = config.jaas.iter().filter_map(|(name, value)| Some((of_truststore(name)?, value.as_str())));
    let keys = ["ssl.ca.location", "ssl.truststore.certificates"].into_iter().zip(CA);
    let others = keys.filter_map(|(key, own)| Some((key, config.get(own)?)));
    let settings = of_jaas.chain(others).map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    Stores(&settings).authorities().map_err(anyhow::Error::msg)
}

/// The scheme, the host and the path of a URL. Its other parts may hold a secret.
fn without_login(url: &str) -> String {
    let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
    let place = rest.rsplit('@').next().unwrap_or_default();
    let place = place.split(|mark: char| mark.is_whitespace() || "?#;,".contains(mark)).next().unwrap_or_default();
    if scheme.is_empty() { place.to_owned() } else { format!("{}://{place}", first_word(scheme)) }
}

/// Requests a token once.
fn fetch(url: &str, login: &str, form: &[(&str, String)], trust: &Options) -> Result<Token, Refusal> {
    let refusal = |why: &str, is_retriable| Refusal {
        error: anyhow!("cannot get a token from {}: {}", without_login(url), base::peer::cut(why.trim())),
        is_retriable,
    };
    let ask = || {
        let request = https::agent(url, trust.clone()).post(url).header("Authorization", login);
        let mut response = request.send_form(form.iter().map(|(name, value)| (name, value)))?;
        Ok((response.status().as_u16(), response.body_mut().with_config().limit(LONGEST_ANSWER).read_to_vec()?))
    };
    let (status, body) = ask().map_err(|error| match error {
        // These errors would quote the whole URL.
        Error::BadUri(_) | Error::Http(_) => refusal("it is no URL that starts with https:// or http://", false),
        // TLS reports an untrusted certificate as invalid data.
        Error::Io(error) => {
            refusal(&tls_error(&error, "the provider"), error.kind() != std::io::ErrorKind::InvalidData)
        }
        Error::Timeout(_) | Error::HostNotFound | Error::ConnectionFailed => refusal(&error.to_string(), true),
        _ => refusal(&error.to_string(), false),
    })?;
    let answer = serde_json::from_slice::<Json>(&body);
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
    Err(refusal(&why, !is_success && !FINAL_STATUSES.contains(&status)))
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
