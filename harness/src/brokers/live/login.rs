//! SASL login: generates the client's tokens and verifies the broker's.

use codec::{ApiVersion, Protocol};
use rsasl::callback::{Context, Request as Asked, SessionCallback, SessionData};
use rsasl::prelude::{Mechname, SASLClient, SASLConfig, Session, SessionError, State};
use rsasl::property::{AuthId, OAuthBearerToken, Password};
use serde_json::{Value as Json, json};

use super::ANSWER;
use super::connection::Connection;
use super::own_request::{API_VERSIONS, CORRELATION_OF_OUR_OWN, SASL_AUTHENTICATE, SASL_HANDSHAKE};
use crate::brokers::message::{Answer, Request};
use crate::brokers::transcript::Received;
use crate::peer::{Login, cut};

/// The supported mechanisms.
pub const MECHANISMS: [&str; 4] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"];

/// The maximum number of SCRAM iterations. Kafka's default is 4,096, but a broker may ask for any number. Hashing could
/// then take hours and cannot be interrupted.
const MOST_ITERATIONS: u64 = 1_000_000;

/// A login in progress.
pub(super) struct Tokens {
    mechanism: String,
    session: Session,
    is_over: bool,
    next: Option<Vec<u8>>,
}

impl SessionCallback for Login {
    fn callback(&self, _: &SessionData, _: &Context<'_>, asked: &mut Asked<'_>) -> Result<(), SessionError> {
        asked.satisfy::<AuthId>(&self.user)?;
        asked.satisfy::<Password>(self.secret.as_bytes())?;
        asked.satisfy::<OAuthBearerToken>(&self.secret)?;
        Ok(())
    }
}

impl Tokens {
    /// Starts a login and generates the first token.
    pub fn of(login: &Login) -> Result<Tokens, String> {
        let config = SASLConfig::builder().with_defaults().with_callback(login.clone());
        let name = Mechname::parse(login.mechanism.as_bytes()).map_err(|error| error.to_string())?;
        let client = SASLClient::new(config.map_err(|error| error.to_string())?);
        let session = client.start_suggested(&[name]).map_err(|error| error.to_string())?;
        let mut tokens = Tokens { mechanism: login.mechanism.clone(), session, is_over: false, next: None };
        tokens.step(None)?;
        Ok(tokens)
    }

    fn step(&mut self, came: Option<&[u8]>) -> Result<(), String> {
        let mut token = Vec::new();
        let state = self.session.step(came, &mut token).map_err(|error| error.to_string())?;
        self.is_over = matches!(state, State::Finished(_));
        self.next = state.has_sent_message().then_some(token);
        Ok(())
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
        if self.mechanism.starts_with("SCRAM") {
            // Each attribute starts with a letter and "=" (RFC 5802, 7).
            if came.split(|byte| *byte == b',').any(|attribute| attribute.len() < 2) {
                return Err("the broker's SCRAM token is empty or has an attribute without a value".to_owned());
            }
            check_iterations(came)?;
        }
        self.step(Some(came))
    }
}

/// Checks the iteration count in the broker's first message, `r=NONCE,s=SALT,i=4096` (RFC 5802).
fn check_iterations(message: &[u8]) -> Result<(), String> {
    let message = String::from_utf8_lossy(message);
    match message.split(',').find_map(|attribute| attribute.strip_prefix("i=")) {
        Some(number) if number.parse::<u64>().is_ok_and(|number| number > MOST_ITERATIONS) => {
            Err(format!("the broker asks for {number} SCRAM iterations, but the limit is {MOST_ITERATIONS}"))
        }
        _ => Ok(()),
    }
}

/// Logs in on a new connection: SaslHandshake version 1, and a SaslAuthenticate for each token (KIP-152).
pub(super) fn run(login: &Login, protocol: &Protocol, connection: &mut Connection) -> Result<(), String> {
    // Clients start with ApiVersions, and some proxies rely on that. Cases judge the response.
    let versions = Request::new(protocol, API_VERSIONS, ApiVersion(0), CORRELATION_OF_OUR_OWN, &json!({}))?;
    send(connection, &versions)?;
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
    let mut tokens = Tokens::of(login)?;
    while let Some(token) = tokens.next() {
        let body = json!({ "AuthBytes": { "hex": codec::hex(&token) } });
        let answer = ask(protocol, connection, SASL_AUTHENTICATE, 0, &body)?;
        if answer["ErrorCode"] != 0 {
            let message = answer["ErrorMessage"].as_str().unwrap_or_default();
            return Err(format!("the broker returned error {}: {}", answer["ErrorCode"], cut(message)));
        }
        if tokens.is_over() {
            return Ok(());
        }
        tokens.hear(&codec::parse_hex(answer["AuthBytes"]["hex"].as_str().unwrap_or_default())?)?;
    }
    Ok(())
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
        let login = Login { mechanism: "SCRAM-SHA-256".into(), user: "user".into(), secret: "secret".into() };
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
