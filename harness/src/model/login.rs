//! Listener security: a listener may require a SASL login (PLAIN, SCRAM or OAUTHBEARER) or TLS.

use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use codec::{ApiVersion, hex, parse_hex};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use sha2::{Digest, Sha256, Sha512};

/// The supported SASL mechanisms.
pub const MECHANISMS: [&str; 4] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"];
/// The user name for all mechanisms.
pub const USER: &str = "conform";
/// A second user, for PLAIN only. It has only the permissions that ACLs grant.
pub const GUEST: &str = "guest";
/// The password of both users, which is also the OAUTHBEARER token.
pub const PASSWORD: &str = "a-password";
/// The SCRAM iteration count. RFC 7677 recommends at least 4,096.
const TIMES: u32 = 4096;

/// A salt and the precomputed salted passwords.
struct Salted {
    salt: &'static [u8],
    sha_256: &'static str,
    sha_512: &'static str,
}

/// Apache Kafka generates alphanumeric salts.
const OF_TEXT: Salted = Salted {
    salt: b"kafka-conform",
    sha_256: "747c060ad3dbe81288f91c9b62d8680cd714c58243900a905188ec13f2c21175",
    sha_512: "ef11a300b5ee0d4468f0e0c576d7ac22e7cf3b08adeeea55244f151615069f52\
              7aa7aa2d53fe40abb1060d046289a306cbff55cb5039685ba91d870d5b18624a",
};
/// Other brokers generate salts of arbitrary bytes.
const OF_BYTES: Salted = Salted {
    salt: b"\x80\xff\x00\xc3\xb1\xfe\x8a",
    sha_256: "8c9eb0f242fd319ab5d736d0684e2e188ee69ba6651124858534cdf10b9a2562",
    sha_512: "2304c93dfe060fe547fdea5ebcd8537d76bbffb3292a60629cbf0b85e7d75b17\
              c1a6d9190a23cf203c3bd16ead2e56b514a083b3c7cf5b2576336a0ddce544ab",
};

/// The SASL configuration of a listener.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sasl {
    /// The mechanisms that it offers.
    pub mechanisms: Vec<String>,
    /// A deliberate fault in the server side of SCRAM.
    pub wrong: Option<Wrong>,
    /// Whether the salt is binary instead of text.
    #[serde(default)]
    pub binary_salt: bool,
    /// The session lifetime (KIP-368).
    #[serde(skip)]
    pub session: Option<Duration>,
}

/// SCRAM faults that reveal an impostor: a server that does not know the password or tries to learn it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Wrong {
    /// The server cannot prove that it knows the password (RFC 5802, 3).
    Proof,
    /// The server's nonce does not begin with the client's (RFC 5802, 5.1).
    Nonce,
}

/// The authentication state of a connection.
#[derive(Clone, Debug, PartialEq)]
pub enum Stage {
    /// No login is required.
    Open,
    /// The listener accepts only TLS.
    Tls,
    /// A login is required and has not started.
    Stranger,
    /// The listener expects a SASL token.
    Token {
        /// Whether the token is sent raw with a size prefix, instead of in a request.
        bare: bool,
        /// The state of the SASL exchange.
        login: Conversation,
    },
    /// The client is logged in. The session may have an expiry time.
    Served(Conversation, Option<Instant>),
    /// The login failed.
    Rejected,
}

/// How the listener handles a request.
#[derive(Debug)]
pub enum Heard {
    /// Serve the request normally.
    Served,
    /// The request is part of the login. Send this response.
    Answered(Json),
    /// Close the connection.
    Closed,
}

/// A SASL exchange in progress.
#[derive(Clone, Debug, PartialEq)]
pub struct Conversation {
    mechanism: String,
    /// The SCRAM messages so far, without the GS2 header of the client's first message. For OAUTHBEARER, the
    /// error that the server sent.
    said: Option<String>,
    is_guest: bool,
}

/// The result of processing a token.
enum Turn {
    More(Vec<u8>),
    Right(Vec<u8>),
    Wrong,
}

/// RFC 2104.
fn hmac<D: Digest>(key: &[u8], text: &[u8]) -> Vec<u8> {
    const BLOCK: usize = 64;
    // Blocks of SHA-512 are twice as long.
    let size = if <D as Digest>::output_size() > 32 { 2 * BLOCK } else { BLOCK };
    let padded = |with: u8| (0..size).map(|at| key.get(at).unwrap_or(&0) ^ with).collect::<Vec<u8>>();
    let inner = D::new().chain_update(padded(0x36)).chain_update(text).finalize();
    D::new().chain_update(padded(0x5c)).chain_update(inner).finalize().to_vec()
}

impl Conversation {
    fn take(&mut self, token: &[u8], sasl: &Sasl) -> Turn {
        let salted = if sasl.binary_salt { OF_BYTES } else { OF_TEXT };
        match self.mechanism.as_str() {
            "PLAIN" => {
                // Authorization id, user name and password (RFC 4616).
                let parts: Vec<&[u8]> = token.split(|byte| *byte == 0).collect();
                self.is_guest = parts.get(1) == Some(&GUEST.as_bytes());
                let user = if self.is_guest { GUEST } else { USER };
                if parts.len() == 3 && parts[1..] == [user.as_bytes(), PASSWORD.as_bytes()] {
                    Turn::Right(Vec::new())
                } else {
                    Turn::Wrong
                }
            }
            // The server sends an error, and fails the login after the client's next message (RFC 7628, 3.2.2).
            "OAUTHBEARER" if self.said.is_some() => Turn::Wrong,
            "OAUTHBEARER" => {
                let right = format!("auth=Bearer {PASSWORD}");
                if token.split(|byte| *byte == 1).any(|pair| pair == right.as_bytes()) {
                    return Turn::Right(Vec::new());
                }
                Turn::More(self.said.insert(json!({ "status": "invalid_token" }).to_string()).clone().into_bytes())
            }
            "SCRAM-SHA-256" => {
                self.scram::<Sha256>(salted.salt, salted.sha_256, token, sasl.wrong).unwrap_or(Turn::Wrong)
            }
            _ => self.scram::<Sha512>(salted.salt, salted.sha_512, token, sasl.wrong).unwrap_or(Turn::Wrong),
        }
    }

    /// RFC 5802, 3 and 5.
    fn scram<D: Digest>(&mut self, salt: &[u8], salted: &str, token: &[u8], wrong: Option<Wrong>) -> Option<Turn> {
        let token = std::str::from_utf8(token).ok()?;
        let field = |name: &str| token.split(',').find_map(|field| field.strip_prefix(name));
        let Some(said) = &self.said else {
            let first = token.splitn(3, ',').nth(2)?;
            if field("n=")? != USER {
                return None;
            }
            let nonce = if wrong == Some(Wrong::Nonce) { "another" } else { field("r=")? };
            let answer = format!("r={nonce}conform,s={},i={TIMES}", BASE64.encode(salt));
            self.said = Some(format!("{first},{answer}"));
            return Some(Turn::More(answer.into_bytes()));
        };
        let (before, proof) = token.split_once(",p=")?;
        let (said, salted) = (format!("{said},{before}"), parse_hex(salted).ok()?);
        let key = hmac::<D>(&salted, b"Client Key");
        let signature = hmac::<D>(&D::digest(&key), said.as_bytes());
        let due: Vec<u8> = key.iter().zip(signature).map(|(key, signature)| key ^ signature).collect();
        if BASE64.decode(proof).ok()? != due {
            return None;
        }
        let mut signature = hmac::<D>(&hmac::<D>(&salted, b"Server Key"), said.as_bytes());
        if wrong == Some(Wrong::Proof) {
            signature.fill(0);
        }
        Some(Turn::Right(format!("v={}", BASE64.encode(signature)).into_bytes()))
    }
}

impl Stage {
    /// Whether the client has only the permissions that ACLs grant.
    pub fn is_guest(&self) -> bool {
        matches!(self, Stage::Served(login, _) if login.is_guest)
    }

    /// Whether the next frame is a raw token instead of a request.
    pub fn takes_bare_token(&self) -> bool {
        matches!(self, Stage::Token { bare: true, .. })
    }

    /// Processes a raw token. Returns the response with its size prefix, or `None` to close the connection.
    pub fn hear_token(&mut self, sasl: &Sasl, token: &[u8]) -> Option<Vec<u8>> {
        let Stage::Token { login, .. } = self else { return None };
        let (answer, is_right) = match login.take(token, sasl) {
            Turn::More(answer) => (answer, false),
            Turn::Right(answer) => (answer, true),
            Turn::Wrong => return None,
        };
        if is_right {
            *self = Stage::Served(login.clone(), None);
        }
        Some([u32::try_from(answer.len()).ok()?.to_be_bytes().as_slice(), &answer].concat())
    }

    /// Advances the authentication state and decides how to handle a request.
    pub fn hear(&mut self, sasl: &Sasl, api: &str, version: ApiVersion, asked: &Json) -> Heard {
        match (&mut *self, api) {
            (Stage::Open, "SaslHandshake" | "SaslAuthenticate") => Heard::Answered(json!({ "ErrorCode": 34 })),
            (Stage::Stranger | Stage::Served(..), "SaslHandshake") => {
                let mechanism = asked["Mechanism"].as_str().unwrap_or_default();
                let is_known = sasl.mechanisms.iter().any(|offered| offered == mechanism);
                // Re-authentication must use the same mechanism (KIP-368).
                let is_other = matches!(self, Stage::Served(before, _) if before.mechanism != mechanism);
                let login = Conversation { mechanism: mechanism.to_owned(), said: None, is_guest: false };
                let goes_on = is_known && !is_other;
                *self = if goes_on { Stage::Token { bare: version.0 == 0, login } } else { Stage::Rejected };
                Heard::Answered(json!({ "ErrorCode": if is_known { 0 } else { 33 }, "Mechanisms": sasl.mechanisms }))
            }
            (Stage::Token { bare: false, login }, "SaslAuthenticate") => {
                let token = parse_hex(asked["AuthBytes"]["hex"].as_str().unwrap_or_default()).unwrap_or_default();
                match login.take(&token, sasl) {
                    Turn::More(answer) => Heard::Answered(json!({ "AuthBytes": { "hex": hex(&answer) } })),
                    Turn::Right(answer) => {
                        // Version 0 clients do not know that a session can expire.
                        let session = sasl.session.filter(|_| version.0 > 0);
                        let until = session.map(|session| Instant::now() + session);
                        *self = Stage::Served(login.clone(), until);
                        let lifetime = session.map_or(0, |session| session.as_millis() as u64);
                        Heard::Answered(json!({ "AuthBytes": { "hex": hex(&answer) }, "SessionLifetimeMs": lifetime }))
                    }
                    Turn::Wrong => {
                        *self = Stage::Rejected;
                        let message = "the name or the password is wrong";
                        Heard::Answered(json!({ "ErrorCode": 58, "ErrorMessage": message }))
                    }
                }
            }
            (Stage::Served(_, Some(end)), _) if Instant::now() >= *end => Heard::Closed,
            (Stage::Open | Stage::Served(..), _) | (Stage::Stranger, "ApiVersions") => Heard::Served,
            _ => Heard::Closed,
        }
    }
}
