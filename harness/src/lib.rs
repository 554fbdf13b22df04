//! The conformance suite: cases, judges, peers and reports. The binary `kafka-conform` is a thin shell around it.

mod app;
pub mod catalogue;
pub mod cmd;
pub mod codecs;
pub mod explorer;
pub mod interop;
pub mod proxy;
pub mod record;
pub mod session;
#[expect(missing_docs, reason = "it is public only for xtask")]
pub mod stress;
pub mod tester;

use data as _;

#[cfg(test)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
