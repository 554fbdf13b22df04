//! Looks for faults without written cases: it fuzzes a broker, or compares two on generated requests and sequences.

pub mod difference;
mod duel;
pub mod fuzz;
mod generated;
pub mod hunt;
pub mod pair;
pub mod sequences;
