//! Reads the files of `/proc` that consist of `Name: value` lines. Without `/proc`, every value is `None`.

/// Returns the value of the field `name`. `file` is relative to `/proc`.
pub fn field(file: &str, name: &str) -> Option<String> {
    let text = std::fs::read_to_string(format!("/proc/{file}")).ok()?;
    text.lines().find_map(|line| Some(line.strip_prefix(name)?.strip_prefix(':')?.trim().to_owned()))
}

/// Returns a memory size in bytes.
pub fn size(file: &str, name: &str) -> Option<u64> {
    Some(field(file, name)?.strip_suffix(" kB")?.parse::<u64>().ok()? << 10)
}
