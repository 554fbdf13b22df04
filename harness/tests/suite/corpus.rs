//! Replays the committed seeds of the suite's fuzz targets, without a fuzzer.

use kafka_conform::tester::laws::{loaders_are_total, scripted_broker_keeps_to_its_script};
use std::path::Path;

#[path = "../../../fuzz/src/batches.rs"]
#[allow(dead_code, reason = "only the fuzzer measures memory")]
pub mod batches;
#[path = "../../../fuzz/src/files.rs"]
#[allow(dead_code, reason = "only the fuzzer measures memory")]
mod files;

fn replay(target: &str, least: usize, law: fn(&[u8])) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../corpus").join(target);
    let paths = std::fs::read_dir(&folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let paths = paths.map(|entry| entry.unwrap_or_else(|error| panic!("{error}")).path());
    let seeds: Vec<_> = paths.filter(|path| path.extension().is_some_and(|found| found == "bin")).collect();
    assert!(seeds.len() >= least, "the corpus is there");
    for seed in seeds {
        law(&std::fs::read(&seed).unwrap_or_else(|error| panic!("{}: {error}", seed.display())));
    }
}

#[test]
fn the_json_corpus_obeys_the_laws() {
    replay("json", 50, loaders_are_total);
}

#[test]
fn the_scripted_broker_corpus_obeys_the_laws() {
    replay("scripted_broker", 10, scripted_broker_keeps_to_its_script);
}

/// These are the seeds of `batches_differential` too.
#[test]
fn the_batches_corpus_obeys_the_laws() {
    replay("batches", 70, |seed| batches::read_and_come_back(&batches::repaired(seed)));
}

#[test]
fn the_files_corpus_obeys_the_laws() {
    replay("files", 70, files::parsers_are_total);
}
