//! The tests of the maintainers' commands as one binary, which links once.

mod attest;
mod coverage;
mod faults;
mod known;
mod promote;

use std::path::Path;
use std::process::Command;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn binary() -> String {
    std::env::var("CARGO_BIN_EXE_xtask").expect("cargo says where the binary is")
}

/// Runs a task in `folder`. Returns its exit code, standard output and standard error.
fn task(folder: &Path, arguments: &[&str]) -> (Option<i32>, String, String) {
    let output = Command::new(binary()).args(arguments).current_dir(folder).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}
