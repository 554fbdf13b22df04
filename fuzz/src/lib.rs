//! Code shared by the fuzz targets.

#[cfg(feature = "records")]
pub mod batches;
#[cfg(feature = "harness")]
pub mod files;
pub mod judge;
pub mod memory;
pub mod mutator;

use codec::properties::Messages;
use std::sync::LazyLock;

/// The definitions, compiled in.
pub static MESSAGES: LazyLock<Messages> =
    LazyLock::new(|| Messages::new(definitions::bundled_texts().map(|(_, text)| text)));

/// Disables AddressSanitizer's stack-use-after-return check. It takes a fifth of the time, and safe code cannot fail
/// it. Freed memory is reused sooner, and reports do not say where memory was allocated. To see that, run a failing
/// input with `ASAN_OPTIONS=malloc_context_size=30`.
#[unsafe(no_mangle)]
extern "C" fn __asan_default_options() -> *const std::ffi::c_char {
    c"detect_stack_use_after_return=0:quarantine_size_mb=16:malloc_context_size=2".as_ptr()
}
