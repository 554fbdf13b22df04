//! The suite behaves the same with the defaults of other systems.

use std::process::Command;

use crate::binary;

#[test]
fn a_low_limit_of_open_files_is_raised() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -S -n 256; exec \"$0\" \"$@\"", &binary()]);
    command.args(["certify", "codec", "--", "sh", "-c", "ulimit -n > limit"]).current_dir(&folder).output().unwrap();
    assert_eq!(std::fs::read_to_string(folder.path().join("limit")).unwrap(), "4096\n");
}
