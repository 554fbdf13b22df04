//! What all roles share: rows, cases, profiles, peers, the wire and our own client.
//!
//! Internal to `kafka-conform`: any release may change it.

#![allow(
    missing_docs,
    clippy::new_without_default,
    clippy::should_implement_trait,
    reason = "the crate is a part of the program, and has no API"
)]

pub mod api;
pub mod capture;
pub mod case;
mod compiled_in;
pub mod driver;
pub mod files;
pub mod format;
pub mod interrupt;
pub mod judge;
pub mod mutation;
pub mod output;
pub mod parallel;
pub mod pattern;
pub mod peer;
pub mod private;
pub mod profile;
pub mod progress;
pub mod rows;
pub mod secrets;
pub mod shell;
pub mod socket;
pub mod spec;
pub mod starvation;
pub mod stored;
pub mod system;
pub mod timeouts;
pub mod wire;
pub mod writer;

#[cfg(test)]
use data as _;

pub use faster_hex::{nopfx_ignorecase as as_hex, option_nopfx_ignorecase as as_optional_hex};
