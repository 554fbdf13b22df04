//! Ports, frames, headers, TLS and SASL on a socket. This layer knows no cases and no verdicts.

pub mod connection;
pub mod frame;
pub mod header;
mod no_greeting;
pub mod pace;
pub mod port;
pub mod private;
pub mod quota;
pub mod response;
pub mod sasl;
pub mod security;
mod stream;
pub mod tls;
pub mod watch;
