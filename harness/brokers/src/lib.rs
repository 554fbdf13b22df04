//! The suite for brokers. A [`case`] is written, or comes from [`generate`]. [`run`] plays it, and [`judge`] judges the
//! [`transcript`]. [`search`] looks for faults without cases, and [`stress`] judges a broker under load.
//!
//! Internal to `kafka-conform`: any release may change it.

#![allow(missing_docs, reason = "the crate is a part of the program, and has no API")]

pub mod case;
mod config_codes;
#[cfg(test)]
mod fixture;
pub mod generate;
pub mod judge;
pub mod message;
mod partition_fields;
pub mod releases;
pub mod run;
pub mod search;
pub mod stage;
pub mod stress;
pub mod traffic;
pub mod transcript;

#[cfg(test)]
use data as _;

pub use case::load::{load, load_linted};
pub use case::{
    ANY_WRITES, Case, Cluster, Consent, Coordinated, Listener, Recipient, Releases, Send, Step, StepVersion, Token,
    Upset, VARIABLES, Variant, Wrongly, route_of, substitute, with_kept,
};
pub use judge::environment::blocked;
pub use judge::evidence::each_leaf;
