//! Tests of the suite itself: deliberately faulty codecs, brokers and clients, and properties for fuzzing.

pub mod fake_broker;
pub mod fake_client;
pub mod fake_codec;
pub mod laws;
