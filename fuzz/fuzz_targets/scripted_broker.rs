#![no_main]
//! Any bytes from a client to the scripted broker: `kafka_conform::tester::laws::scripted_broker_keeps_to_its_script` says what
//! must hold.

use kafka_conform::tester::laws::scripted_broker_keeps_to_its_script;
// For its options of the sanitizer.
use kafka_conform_fuzz as _;

libfuzzer_sys::fuzz_target!(
    // Script 1 loads the cases. As part of the first input, that would count against its timeout.
    init: scripted_broker_keeps_to_its_script(&[0, 1, 1]),
    |data: &[u8]| scripted_broker_keeps_to_its_script(data)
);

/// Loading the cases leaks their texts on purpose, once. A leak for each input still reaches the limit on memory.
#[unsafe(no_mangle)]
extern "C" fn __lsan_is_turned_off() -> std::ffi::c_int {
    1
}
