//! The suite for clients: single [`calls`] and whole [`sessions`], both against our own [`server`].
//!
//! Internal to `kafka-conform`: any release may change it.

#![allow(missing_docs, reason = "the crate is a part of the program, and has no API")]

pub mod calls;
pub mod server;
pub mod sessions;

#[cfg(test)]
use data as _;
