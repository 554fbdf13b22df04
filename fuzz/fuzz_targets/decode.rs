#![no_main]
//! Any bytes as any message, at full speed: `codec::properties::decode_is_bounded` says what must hold. The target `laws`
//! checks the laws that take longer.

use codec::Tree;
use codec::properties::decode_any_is_bounded;
use kafka_conform_fuzz::MESSAGES;
use std::cell::RefCell;

thread_local!(static TREE: RefCell<Tree> = RefCell::default());

libfuzzer_sys::fuzz_target!(|data: &[u8]| TREE.with_borrow_mut(|tree| decode_any_is_bounded(&MESSAGES, data, tree)));

/// Replaces libFuzzer's hook for a comparison with a constant byte, which takes a sixth of the time. Only
/// `-use_value_profile=1` reads what that hook records, so use the target `laws` with that option.
#[unsafe(no_mangle)]
extern "C" fn __wrap___sanitizer_cov_trace_const_cmp1(_: u8, _: u8) {}
