//! Options that several commands share.

use crate::output;
use anyhow::anyhow;
use std::net::{Ipv4Addr, SocketAddr};

/// The form of a command's results.
#[derive(Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Format {
    #[default]
    Text,
    Json,
}

/// The option `--format`.
#[derive(clap::Args, Clone, Default)]
#[command(about = None, long_about = None)]
pub struct Output {
    /// The form of the results. With json, each is one line, and all other text goes to standard error
    #[arg(long, value_enum, default_value_t, global = true)]
    format: Format,
}

impl Output {
    pub(super) fn apply(&self) {
        if self.format == Format::Json {
            output::prefer_json();
        }
    }
}

/// Parses `IP:PORT`, or a port on 127.0.0.1.
pub(super) fn listen(text: &str) -> anyhow::Result<SocketAddr> {
    let port = text.strip_prefix("localhost:").unwrap_or(text).parse().map(|port| (Ipv4Addr::LOCALHOST, port).into());
    port.or_else(|_| text.parse()).map_err(|_| anyhow!("give a port, or an address such as 127.0.0.1:9092"))
}

/// Like [`listen`], for a server that listens only on 127.0.0.1.
pub(super) fn local_port(text: &str) -> anyhow::Result<u16> {
    let address = listen(text)?;
    anyhow::ensure!(address.ip() == Ipv4Addr::LOCALHOST, "this broker listens only on 127.0.0.1");
    Ok(address.port())
}
