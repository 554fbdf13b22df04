//! Runs the binary with a limit on the memory that its input may cost, whatever the size of the program is.

use std::process::Command;
use std::sync::LazyLock;

use crate::binary;

/// The megabytes of address space that the program needs to decode a tiny request.
static PROGRAM_MB: LazyLock<usize> = LazyLock::new(|| {
    let fails_in = |megabytes: &usize| {
        let mut command = limited(*megabytes, None);
        command.args(["decode", "--request", "000000100012000300000001ffff000278023100"]);
        !command.output().unwrap().status.success()
    };
    let limits: Vec<usize> = (0..1000).collect();
    limits[limits.partition_point(fails_in)]
});

fn limited(megabytes: usize, cpu_seconds: Option<u32>) -> Command {
    let cpu = cpu_seconds.map(|seconds| format!("-t {seconds}")).unwrap_or_default();
    let mut command = Command::new("bash");
    command.args(["-c", &format!("ulimit -c 0 -v {} {cpu}; exec \"$0\" \"$@\"", megabytes * 1000), &binary()]);
    command
}

/// The binary, with `megabytes` of address space more than it needs for a tiny input.
pub(crate) fn capped(megabytes: usize, cpu_seconds: Option<u32>) -> Command {
    limited(*PROGRAM_MB + megabytes, cpu_seconds)
}
