//! Ports, frames, headers, TLS and SASL on a socket. This layer knows no cases and no verdicts.

pub mod connection;
pub mod frame;
pub mod header;
pub mod port;
pub mod response;
pub mod sasl;
pub mod security;
mod stream;
pub mod tls;
pub mod watch;

use std::time::Duration;

/// How long a broker may take to accept a connection, or to answer. An API may have its own limit in `apis.toml`.
pub const ANSWER: Duration = Duration::from_secs(5);
