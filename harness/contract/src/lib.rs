//! The contract between brokers and clients: what Apache Kafka answers in each place of a response, and a ruling for each
//! way to answer otherwise. docs/maintainers/contract.md explains it, and `vectors/contract/` has its data.
//!
//! [`Exchange`] yields each [`Place`] of a response with its value. [`Answers`] has the classes of values that Apache Kafka
//! gives there, and [`Codes`] its errors at each step of a case. Any other [`Class`] is a [`Deviation`], which [`Trials`] may forbid.
//! [`Showing`] puts deviations into responses, and a [`Dialect`] has those of one broker with its versions and limits.

mod answers;
mod batches;
mod choice;
mod class;
mod codes;
mod deviation;
mod dialect;
mod learn;
mod notes;
mod place;
mod showing;
#[cfg(test)]
mod tests;
mod trials;

#[cfg(test)]
use data as _;

pub use answers::Answers;
pub use choice::{Choice, choices};
pub use class::Class;
pub use codes::Codes;
pub use deviation::{Deviation, Found};
pub use dialect::{Dialect, LIMITS};
pub use learn::Learner;
pub use place::{Exchange, Place, with_exchange};
pub use showing::Showing;
pub use trials::{CLIENTS, Fate, Harm, Ruling, Trials};

/// The lines of one of the files, without its comments.
fn rows_of(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}
