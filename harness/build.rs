//! Finds the commit of this build.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

// Cargo.toml says why this is a dependency.
use serde as _;

fn main() {
    let version = env!("CARGO_PKG_VERSION");
    let told = commit().map_or(version.to_owned(), |commit| format!("{version} ({commit:.10})"));
    println!("cargo::rustc-env=KAFKA_CONFORM_VERSION={told}");
}

/// Returns the commit that the environment, the package or the checkout names.
fn commit() -> Option<String> {
    println!("cargo::rerun-if-env-changed=KAFKA_CONFORM_COMMIT");
    if let Ok(commit) = env::var("KAFKA_CONFORM_COMMIT") {
        return Some(commit).filter(|commit| !commit.is_empty());
    }
    if let Ok(packaged) = fs::read_to_string(".cargo_vcs_info.json") {
        return Some(packaged.split_once("\"sha1\"")?.1.split('"').nth(1)?.to_owned());
    }
    // Unpacked sources may lie inside another project's repository.
    fs::metadata("../.git").ok()?;
    let git = |arguments: &[&str]| {
        let output = Command::new("git").arg("rev-parse").args(arguments).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    // Every commit and every checkout appends to this log.
    if let Some(log) = git(&["--git-path", "logs/HEAD"]).filter(|log| Path::new(log).exists()) {
        println!("cargo::rerun-if-changed={log}");
    }
    git(&["HEAD"])
}
