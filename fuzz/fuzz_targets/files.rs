#![no_main]
//! Any bytes as a file or a text from a user: `files::parsers_are_total` says what must hold.

use kafka_conform_fuzz::{files, memory};

#[global_allocator]
static ALLOCATOR: memory::Counting = memory::Counting;

libfuzzer_sys::fuzz_target!(|data: &[u8]| memory::at_most(files::memory_limit(data), || files::parsers_are_total(
    data
)));
