#![no_main]
//! Any bytes as record batches and old message sets: `batches::read_and_come_back` says what must hold.

use kafka_conform_fuzz::{batches, memory};

#[global_allocator]
static ALLOCATOR: memory::Counting = memory::Counting;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let bytes = batches::repaired(data);
    memory::at_most(batches::memory_limit(&bytes), || batches::read_and_come_back(&bytes));
});
