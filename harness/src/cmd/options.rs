//! Options that several commands share.

use anyhow::anyhow;
use base::output;
use report::render::terminal::Depth;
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
    /// Makes the output follow the option.
    pub fn apply(&self) {
        if self.format == Format::Json {
            output::prefer_json();
        }
    }
}

/// The option `--details`.
#[derive(clap::Args, Clone, Default)]
#[command(about = None, long_about = None)]
pub(super) struct Details {
    /// Print every finding with its bytes
    #[arg(long)]
    details: bool,
}

impl Details {
    pub(super) const ALL: Details = Details { details: true };

    pub(super) fn depth(&self) -> Depth {
        if self.details { Depth::Details } else { Depth::Brief }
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

/// Warns if the user gave an option that does nothing in this situation. Earlier releases accepted it, so it is no error.
pub(super) fn warn_unused(is_unused: bool, option: &str, situation: &str) {
    if is_unused {
        output::tell(format_args!("warning: {option} has no effect {situation}"));
    }
}

/// Warns of each pattern of an option that matches none of `names`.
pub fn warn_unmatched(
    option: &str,
    patterns: &[String],
    names: &[impl AsRef<str>],
    what: &str,
) -> Result<(), super::Failure> {
    let literal = std::collections::HashSet::<&str>::from_iter(names.iter().map(AsRef::as_ref));
    for pattern in patterns.iter().filter(|pattern| !literal.contains(pattern.as_str())) {
        let glob = super::globs(std::slice::from_ref(pattern))?;
        let is_unused = !names.iter().any(|name| glob.matches(name.as_ref()));
        warn_unused(is_unused, &format!("{option} {pattern}"), &format!("because it matches no {what}"));
    }
    Ok(())
}
