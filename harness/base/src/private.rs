//! Keeps what belongs to the user out of the files that people share. See "What a report names" in docs/safety.md.
//!
//! Rows in memory and the screen have the real names. Whatever writes a file replaces them first: [`arguments`] those in
//! commands, and the functions here those in texts and bytes. A process has one list of names, so all its files agree.

pub mod arguments;
mod names;
mod words;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard};

use serde_json::Value as Json;

pub use self::names::Names;
pub(crate) use self::words::{LISTENER, Text};
use crate::parallel::locked;

/// Whether this process talks to a broker that it did not start. All names in any other broker are the suite's own.
static HAS_USERS_BROKER: AtomicBool = AtomicBool::new(false);

pub fn has_users_broker() -> bool {
    HAS_USERS_BROKER.load(Ordering::Relaxed)
}

/// The names that this process has met.
pub fn names() -> MutexGuard<'static, Names> {
    static NAMES: LazyLock<Mutex<Names>> = LazyLock::new(Mutex::default);
    locked(&NAMES)
}

/// Notes the name of a user or a host of the user's broker.
pub fn note(name: &str) {
    if has_users_broker() {
        names().learn(name.as_bytes());
    }
}

/// A text with stand-ins, also within its hex.
pub fn text(text: &str) -> String {
    names().in_text(text)
}

/// JSON with stand-ins.
pub fn json(json: Json) -> Json {
    names().in_json(json)
}

/// Bytes of unknown structure with stand-ins.
pub fn bytes(mut bytes: Vec<u8>) -> Vec<u8> {
    names().in_bytes(&mut bytes);
    bytes
}

/// Puts the real names back into a text for the screen that was made from a file.
pub fn revealed(text: &str) -> String {
    arguments::revealed(&names().revealed(text))
}
