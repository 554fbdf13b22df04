//! The tests of the harness as one binary, which links once.

mod adapter;
mod advice;
mod apache_kafka;
mod applications;
mod apps;
mod architecture;
mod baselines;
mod batches;
mod bombs;
mod brokers;
mod builders;
mod bundles;
mod capped;
mod capture;
mod claims;
mod client_versions;
mod commands;
mod contract;
mod corpus;
mod definitions;
mod diagnosis;
mod doubts;
mod driver;
mod editions;
mod evidence;
mod export;
mod fake;
mod faulty_clients;
mod few_topics;
mod groups;
mod guesses;
mod hosted;
mod inputs;
mod installed;
mod judge;
mod known;
mod ledger;
mod legal_brokers;
mod limits;
mod logins;
mod messages;
mod multiplied;
mod options;
mod overwriting;
mod owner;
mod pages;
mod pairs;
mod privacy;
mod profiles;
mod promises;
mod proxy;
mod publishing;
mod races;
mod reading;
mod releases;
mod report;
mod routing;
mod runs;
// The validator adds a quarter to the build time, so it is behind a feature that the weekly job enables.
#[cfg(feature = "schemas")]
mod schemas;
mod scripted_broker;
mod sequences;
mod server;
mod sessions;
mod stored_files;
mod stranger;
mod stress;
mod success;
mod systems;
mod traces;
mod trouble;
mod variations;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

use kafka_conform::tester::sample;

/// The binary that tests start.
fn binary() -> String {
    // At run time: the compiler wrapper is a shell script, and shells drop variables with a hyphen.
    std::env::var("CARGO_BIN_EXE_kafka-conform").expect("cargo says where the binary is")
}

/// Stops listening, even if a child that another test is starting has a copy of the socket. Returns the address.
fn close(listener: std::net::TcpListener) -> std::net::SocketAddr {
    let address = listener.local_addr().expect("it is bound");
    let _ = rustix::net::shutdown(listener, rustix::net::Shutdown::Both);
    address
}
