//! Tests of the suite itself: deliberately faulty codecs, brokers and clients, and properties for fuzzing.

pub mod fake_broker;
pub mod fake_client;
pub mod fake_codec;
pub mod laws;

/// Every third item of a slow sweep. The weekly job sets the variable, and gets all.
pub fn sample<T>(all: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    all.into_iter().step_by(if std::env::var_os("KAFKA_CONFORM_WHOLE_SWEEPS").is_some() { 1 } else { 3 })
}
