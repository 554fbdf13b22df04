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

/// The states of a socket in `/proc/net/tcp`.
const ESTABLISHED: &str = "01";
const LISTEN: &str = "0A";

/// Whether a process listens on `port`. `None` if there is no `/proc`.
pub fn listens(pid: i32, port: u16) -> Option<bool> {
    has_socket(pid, port, LISTEN)
}

/// Whether a process is known to have a connection from its local `port`.
pub fn has_connection(pid: i32, port: u16) -> bool {
    has_socket(pid, port, ESTABLISHED) == Some(true)
}

/// The socket's inode must be in `/proc/net/tcp` or `tcp6`, and among the process's descriptors.
fn has_socket(pid: i32, port: u16, state: &str) -> Option<bool> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].iter().filter_map(|table| std::fs::read_to_string(table).ok());
    let tables = tables.reduce(|all, next| all + &next)?;
    let sockets: Vec<std::path::PathBuf> = tables
        .lines()
        .filter_map(|line| inode(line, port, state))
        .map(|inode| format!("socket:[{inode}]").into())
        .collect();
    let descriptors = std::fs::read_dir(format!("/proc/{pid}/fd")).ok()?;
    Some(
        descriptors
            .filter_map(|entry| std::fs::read_link(entry.ok()?.path()).ok())
            .any(|target| sockets.contains(&target)),
    )
}

/// The inode of one line of `/proc/net/tcp`, if the socket has this local port and state. Columns: number, local
/// address:port in hex, remote, state, queues, timer, retransmits, uid, timeout, inode.
fn inode<'l>(line: &'l str, port: u16, state: &str) -> Option<&'l str> {
    let columns: Vec<&str> = line.split_whitespace().collect();
    let (_, local_port) = columns.get(1)?.rsplit_once(':')?;
    let is_it = *columns.get(3)? == state && u16::from_str_radix(local_port, 16) == Ok(port);
    is_it.then_some(*columns.get(9)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_inode_needs_its_state_and_port() {
        let line =
            "   0: 0100007F:A3B1 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 31337 1 0";
        assert_eq!(inode(line, 0xa3b1, LISTEN), Some("31337"));
        assert_eq!(inode(line, 0xa3b2, LISTEN), None);
        assert_eq!(inode(line, 0xa3b1, ESTABLISHED), None);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn own_listener_is_recognised_and_other_ports_are_not() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let us = std::process::id() as i32;
        assert_eq!(listens(us, listener.local_addr().unwrap().port()), Some(true));
        let client = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        assert_eq!(listens(us, client.local_addr().unwrap().port()), Some(false));
    }
}
