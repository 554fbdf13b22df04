//! The suite's one Kafka server.
//!
//! A [`Server`] listens on each node of a [`Script`]. Its [`model`] answers like Apache Kafka, and each [`Hook`] can change
//! that. The replies of the script are one hook, and a deliberate fault is another.

mod bootstrap;
pub mod changes;
mod connection;
mod hook;
mod listener;
pub mod model;
mod record;
mod reply;
mod script;
mod shared;
pub mod tls;

pub use bootstrap::honest;
pub use connection::converse;
pub use hook::Hook;
pub use listener::Server;
pub use record::{Request, ServedRequest};
pub use reply::{Reply, behind_addresses, fitting_value, replied};
pub use script::{Script, ScriptFile};
