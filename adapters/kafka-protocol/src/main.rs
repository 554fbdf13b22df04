//! Speaks the adapter protocol for the crate kafka-protocol.

fn main() -> std::process::ExitCode {
    kafka_protocol_adapter::adapter::run("kafka-protocol", Some(&kafka_protocol_adapter::batches::BATCHES))
}
