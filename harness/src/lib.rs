//! The conformance suite: cases, judges, peers and reports. The binary `kafka-conform` is a thin shell around it.

pub mod all_cases;
pub mod api;
pub mod as_hex;
pub mod brokers;
pub mod capture;
pub mod case;
pub mod clients;
pub mod cmd;
pub mod codecs;
mod compat;
mod driver;
pub mod explorer;
pub mod files;
pub mod format;
mod history;
pub mod interop;
pub mod interrupt;
pub mod judge;
pub mod mutation;
pub mod output;
pub mod parallel;
pub mod pattern;
pub mod peer;
mod procfs;
mod progress;
pub mod proxy;
pub mod record;
pub mod report;
pub mod rows;
pub mod secrets;
mod server;
pub mod session;
mod stress;
pub mod tester;
mod wire;

pub use compat::{application, model};
