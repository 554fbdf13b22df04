//! The cases that nobody wrote. See docs/maintainers/generated-cases.md.

pub(crate) mod boundaries;
pub(crate) mod configs;
pub mod harmless;
pub mod in_settings;
pub mod oracle;
pub mod tables;
mod varied;
pub(crate) mod written;
