//! SASL login: generates the client's tokens and verifies the broker's.

use std::time::Duration;

use codec::{ApiVersion, Protocol};
use serde_json::{Value as Json, json};

use super::ANSWER;
use super::connection::Connection;
use super::own_request::{API_VERSIONS, CORRELATION_OF_OUR_OWN, SASL_AUTHENTICATE, SASL_HANDSHAKE};
use super::scram::Scram;
use crate::brokers::message::{Answer, Request};
use crate::brokers::transcript::Received;
use crate::peer::{Login, cut};

/// The supported mechanisms.
pub const MECHANISMS: [&str; 4] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"];

/// A login in progress.
pub(super) struct Tokens {
    mechanism: String,
    scram: Option<Scram>,
    is_over: bool,
    next: Option<Vec<u8>>,
}

impl Tokens {
    /// Starts a login and generates the first token.
    pub fn of(login: &Login) -> Result<Tokens, String> {
        let (scram, first) = match login.mechanism.as_str() {
            // RFC 4616.
            "PLAIN" => (None, format!("\0{}\0{}", login.user, login.secret)),
            // RFC 7628.
            "OAUTHBEARER" => {
                let token = login.renew.as_ref().map_or_else(|| Ok(login.secret.clone()), |renew| renew())?;
                let extensions: String =
                    login.extensions.iter().map(|(name, value)| format!("{name}={value}\x01")).collect();
                (None, format!("n,,\x01auth=Bearer {token}\x01{extensions}\x01"))
            }
            "SCRAM-SHA-256" | "SCRAM-SHA-512" => Scram::start(login).map(|(scram, first)| (Some(scram), first))?,
            other => return Err(format!("the suite does not have the mechanism {other}")),
        };
        let is_over = login.mechanism == "PLAIN";
        Ok(Tokens { mechanism: login.mechanism.clone(), scram, is_over, next: Some(first.into()) })
    }

    /// Returns the next token to send, if any.
    pub fn next(&mut self) -> Option<Vec<u8>> {
        self.next.take()
    }

    /// Whether no more tokens are expected from the broker.
    pub fn is_over(&self) -> bool {
        self.is_over
    }

    /// Processes the broker's token. Returns an error if it is invalid or reports a failure.
    pub fn hear(&mut self, came: &[u8]) -> Result<(), String> {
        if self.mechanism == "OAUTHBEARER" && !came.is_empty() {
            return Err(format!("the broker rejected the token: {}", String::from_utf8_lossy(came)));
        }
        let next = self.scram.as_mut().map(|scram| scram.hear(came)).transpose().map_err(|why| cut(&why))?.flatten();
        (self.is_over, self.next) = (next.is_none(), next.map(Vec::from));
        Ok(())
    }
}

/// Logs in on a new connection: SaslHandshake version 1, and a SaslAuthenticate for each token (KIP-152).
/// With `asks_lifetime`, returns how long the session lasts if the broker limits it (KIP-368).
pub(super) fn run(
    login: &Login,
    protocol: &Protocol,
    connection: &mut Connection,
    asks_lifetime: bool,
) -> Result<Option<Duration>, String> {
    // Clients start with ApiVersions, and some proxies rely on that. Cases judge the response.
    let versions = Request::new(protocol, API_VERSIONS, ApiVersion(0), CORRELATION_OF_OUR_OWN, &json!({}))?;
    let frame = send(connection, &versions)?;
    let has_version_1 = || {
        let key = protocol.api(SASL_AUTHENTICATE, codec::MessageKind::Request)?.api_key?.0;
        let body = Answer::read(protocol, &versions, &frame).ok()?.body().json();
        Some(body["ApiKeys"].as_array()?.iter().find(|api| api["ApiKey"] == key)?["MaxVersion"].as_i64()? >= 1)
    };
    let version = (asks_lifetime && has_version_1() == Some(true)).into();
    let handshake = ask(protocol, connection, SASL_HANDSHAKE, 1, &json!({ "Mechanism": login.mechanism }))?;
    if handshake["ErrorCode"] != 0 {
        let has: Vec<&str> =
            handshake["Mechanisms"].as_array().into_iter().flatten().filter_map(Json::as_str).collect();
        return Err(match has.is_empty() {
            // ILLEGAL_SASL_STATE
            true if handshake["ErrorCode"] == 34 => "this listener does not use SASL: remove --sasl".to_owned(),
            true => format!("the broker returned error {}", handshake["ErrorCode"]),
            false => format!("the broker supports only {}", cut(&has.join(", "))),
        });
    }
    let (mut tokens, mut lifetime) = (Tokens::of(login)?, None);
    while let Some(token) = tokens.next() {
        let body = json!({ "AuthBytes": { "hex": codec::hex(&token) } });
        let answer = ask(protocol, connection, SASL_AUTHENTICATE, version, &body)?;
        if answer["ErrorCode"] != 0 {
            let message = answer["ErrorMessage"].as_str().unwrap_or_default();
            return Err(format!("the broker returned error {}: {}", answer["ErrorCode"], cut(message)));
        }
        lifetime = answer["SessionLifetimeMs"].as_u64().filter(|time| *time > 0).map(Duration::from_millis);
        if tokens.is_over() {
            break;
        }
        tokens.hear(&codec::parse_hex(answer["AuthBytes"]["hex"].as_str().unwrap_or_default())?)?;
    }
    Ok(lifetime)
}

/// Sends one request and returns the response body.
fn ask(protocol: &Protocol, connection: &mut Connection, api: &str, version: i16, body: &Json) -> Result<Json, String> {
    let request = Request::new(protocol, api, ApiVersion(version), CORRELATION_OF_OUR_OWN, body)?;
    Ok(Answer::read(protocol, &request, &send(connection, &request)?)?.body().json())
}

/// Sends one request and returns the response frame.
fn send(connection: &mut Connection, request: &Request) -> Result<Vec<u8>, String> {
    let api = &request.api;
    connection.send(&request.frame);
    match connection.receive(ANSWER) {
        Received::Frame(frame) => Ok(frame),
        Received::Closed => Err(format!("the broker closed the connection on {api}: does this listener use SASL?")),
        other => Err(format!("{api}: {}", other.describe())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_malformed_scram_token_is_an_error() {
        let login = Login {
            mechanism: "SCRAM-SHA-256".into(),
            user: "user".into(),
            secret: "secret".into(),
            ..Login::default()
        };
        let long = format!("v={}", "A".repeat(400));
        for token in ["", "v", "v=", "r=a,", "r=a,s=AAAA,i", "r=,s=,i=1", "m=,,", &long] {
            let mut tokens = Tokens::of(&login).unwrap();
            let first = String::from_utf8(tokens.next().unwrap()).unwrap();
            let nonce = first.split_once(",r=").unwrap().1;
            tokens.hear(format!("r={nonce}x,s=AAAA,i=1").as_bytes()).unwrap();
            assert!(tokens.hear(token.as_bytes()).is_err(), "as the second token: {token}");
            assert!(Tokens::of(&login).unwrap().hear(token.as_bytes()).is_err(), "as the first token: {token}");
        }
    }
}
