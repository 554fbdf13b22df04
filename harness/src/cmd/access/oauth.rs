//! Gets the token for OAUTHBEARER as a client's file says: from an OIDC provider (KIP-768), from a file, or unsecured (KIP-255).

use super::config::{Config, UNSECURED};
use crate::cmd::keystore::Stores;
use crate::files;
use crate::parallel::locked;
use crate::peer::Renew;
use anyhow::{Context as _, anyhow};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde_json::{Map, Value as Json, json};
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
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
    [&URL[..], &ID, &SECRET, &SCOPE, &AUDIENCE, &CA, &ENCODES, &TOKEN, &others].concat().contains(&key)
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
                .map_err(|error| anyhow!("{path}: {error}"))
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
    let (own, latest) = (authorities(config)?, Mutex::new(None));
    let ca = ca.map(|path| path.display().to_string()).filter(|_| own.is_none());
    Ok(Some(renewing(move || {
        let mut latest = locked(&latest);
        let (token, stale_at) = match latest.take().filter(|(_, stale_at)| Instant::now() < *stale_at) {
            Some(fresh) => fresh,
            None => fetch_trusting(own.as_deref(), &request).or_else(|error| match &ca {
                Some(ca) => fetch(&[&request[..], &[("cacert", ca.clone())]].concat()).map_err(|_| error),
                None => Err(error),
            })?,
        };
        Ok(latest.insert((token, stale_at)).0.clone())
    })))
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
fn fetch_trusting(authorities: Option<&[u8]>, request: &[(&str, String)]) -> anyhow::Result<(String, Instant)> {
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

/// Requests a token with curl, which knows the machine's proxies. Also returns when half of its lifetime is over.
fn fetch(request: &[(&str, String)]) -> anyhow::Result<(String, Instant)> {
    let failed = |why: &str| anyhow!("cannot get a token from {}: {}", request[0].1, crate::peer::cut(why.trim()));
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
        ]);
        // The secret goes through a pipe, because every user on the machine can see arguments.
        let mut curl =
            curl.args(["--config", "-"]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let lines: String = request.iter().map(|(option, value)| format!("{option} = {}\n", json!(value))).collect();
        curl.stdin.take().map_or(Ok(()), |mut input| input.write_all(lines.as_bytes()))?;
        curl.wait_with_output()
    };
    let (began, output) = (Instant::now(), run().map_err(|error| failed(&format!("curl did not start: {error}")))?);
    if !output.status.success() {
        return Err(failed(&String::from_utf8_lossy(&output.stderr)));
    }
    let answer: Json = serde_json::from_slice(&output.stdout).map_err(|_| failed("the answer is not JSON"))?;
    let Some(token) = answer["access_token"].as_str().or(answer["id_token"].as_str()) else {
        let said = ["error", "error_description"].map(|key| answer[key].as_str().unwrap_or_default()).join(" ");
        return Err(failed(&format!("the answer has no access_token. {said}")));
    };
    let by_claim = || Some(claims(token)?.get("exp")?.as_f64()? as i64 - chrono::Utc::now().timestamp());
    let seconds = records::number(&answer["expires_in"]).or_else(by_claim).unwrap_or(60).clamp(0, 86_400);
    Ok((token.to_owned(), began + Duration::from_secs(seconds.unsigned_abs()) / 2))
}

/// The claims of a JSON Web Token.
pub fn claims(token: &str) -> Option<Map<String, Json>> {
    serde_json::from_slice(&BASE64.decode(token.split('.').nth(1)?).ok()?).ok()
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
