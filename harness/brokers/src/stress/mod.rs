//! Histories: what many clients did to a broker, and what is wrong with it.
//!
//! The `workload` writes each operation to a file before it sends it. `judge` reads that file alone, so it can run again.

mod anomalies;
mod checks;
pub mod event;
mod judge;
mod load;
mod log;
mod story;
#[cfg(test)]
mod tests;
mod timeline;
mod view;
pub mod workload;

pub use anomalies::{ANOMALIES, API, Anomaly, broker_ids, in_roles};
pub use judge::judge;
pub use load::MOST_RECORDS;
pub use log::Log;

/// The name of a history in a report folder.
pub const FILE: &str = "history.jsonl";
