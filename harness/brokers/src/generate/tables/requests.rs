//! The ordinary requests from which the tables build their cells. Each expects success, and is about `$topic`, `$group`
//! and `$transaction` unless it takes a name.

pub mod access;
pub mod configs;
pub mod groups;
pub mod logs;
pub mod transactions;

/// The timeout in each request that has one. It is longer than the suite waits for a response. So in every cell, a
/// broker deviates if it holds back an error until the timeout.
pub const PATIENT_MS: i32 = 20_000;
