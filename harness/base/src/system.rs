//! What Linux tells about its memory, processes and sockets. On other systems, every value is `None`.
#![cfg_attr(not(target_os = "linux"), allow(unused))]

#[cfg(target_os = "linux")]
use procfs::{Current as _, LoadAverage, Meminfo, net::TcpState, process::FDTarget, process::Process};

macro_rules! on_linux {
    ($value:expr) => {
        cfg_select! {
            target_os = "linux" => { $value }
            _ => { None }
        }
    };
}

/// The memory of the machine in bytes.
pub fn total_memory() -> Option<u64> {
    on_linux!(Some(Meminfo::current().ok()?.mem_total))
}

/// The memory that new processes can get, in bytes.
pub fn available_memory() -> Option<u64> {
    on_linux!(Meminfo::current().ok()?.mem_available)
}

/// How many threads of the machine can run at this moment, this one included.
pub fn runnable_threads() -> Option<usize> {
    on_linux!(Some(LoadAverage::current().ok()?.cur as usize))
}

/// The resident memory of a process in bytes.
pub fn resident_memory(pid: i32) -> Option<u64> {
    on_linux!(Some(Process::new(pid).ok()?.statm().ok()?.resident * procfs::page_size()))
}

/// The most resident memory that a process has had, in bytes.
pub fn peak_memory(pid: i32) -> Option<u64> {
    on_linux!(Some(Process::new(pid).ok()?.status().ok()?.vmhwm? << 10))
}

/// Like [`resident_memory`], but each shared page is divided among its users.
pub fn proportional_memory(pid: i32) -> Option<u64> {
    on_linux!({
        let rollup = Process::new(pid).ok()?.smaps_rollup().ok()?.memory_map_rollup;
        rollup.iter().next()?.extension.map.get("Pss").copied()
    })
}

/// Counts the threads of a process that run, wait for a core, or wait for the disk. It is 0 if that is unknown.
pub fn busy_threads(pid: u32) -> usize {
    let threads = on_linux!(Process::new(pid.cast_signed()).and_then(|process| process.tasks()).ok().map(|threads| {
        threads.flatten().filter(|thread| thread.stat().is_ok_and(|stat| matches!(stat.state, 'R' | 'D'))).count()
    }));
    threads.unwrap_or(0)
}

/// Whether a process listens on `port`, where we can reach it.
pub fn listens(pid: i32, port: u16) -> Option<bool> {
    on_linux!(has_socket(pid, &Process::myself().ok()?, Some(port), TcpState::Listen))
}

/// The process that listens on `port`, among a process and its descendants.
pub fn listener_below(pid: i32, port: u16) -> Option<i32> {
    on_linux!({
        let children = || Process::new(pid).and_then(|process| process.tasks()).into_iter().flatten().flatten();
        let below = || children().flat_map(|thread| thread.children().unwrap_or_default());
        let own = (listens(pid, port) == Some(true)).then_some(pid);
        own.or_else(|| below().find_map(|child| listener_below(child.cast_signed(), port)))
    })
}

/// Whether a process listens on any port, also inside a container. `None` if we may not look.
pub fn is_server(pid: i32) -> Option<bool> {
    on_linux!(has_socket(pid, &Process::new(pid).ok()?, None, TcpState::Listen))
}

/// Whether a process has a connection from its local `port`.
pub fn has_connection(pid: i32, port: u16) -> Option<bool> {
    on_linux!(has_socket(pid, &Process::myself().ok()?, Some(port), TcpState::Established))
}

/// Looks among the descriptors of a process for such a socket in the network of `viewer`.
#[cfg(target_os = "linux")]
fn has_socket(pid: i32, viewer: &Process, port: Option<u16>, state: TcpState) -> Option<bool> {
    let all = viewer.tcp().ok()?.into_iter().chain(viewer.tcp6().unwrap_or_default());
    let fitting = all.filter(|one| one.state == state && port.is_none_or(|port| one.local_address.port() == port));
    let inodes = Vec::from_iter(fitting.map(|one| one.inode));
    let mut descriptors = Process::new(pid).ok()?.fd().ok()?.flatten();
    Some(descriptors.any(|one| matches!(one.target, FDTarget::Socket(inode) if inodes.contains(&inode))))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn memory_is_in_bytes() {
        const SIZE: u64 = 64 << 20;
        let (us, _held) = (std::process::id().cast_signed(), std::hint::black_box(vec![1_u8; SIZE as usize]));
        for size in [resident_memory(us), peak_memory(us), proportional_memory(us), available_memory()] {
            assert!(Some(SIZE / 2) < size && size < total_memory(), "{size:?}");
        }
    }

    #[test]
    fn a_loop_is_busy_and_a_read_from_an_empty_pipe_is_not() {
        use std::io::{Read as _, Write as _};
        use std::process::{Command, Stdio};
        use std::time::{Duration, Instant};

        let mut command = Command::new("sh");
        command.args(["-c", "echo; read line; echo; while :; do :; done"]);
        let mut shell = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut output = shell.stdout.take().unwrap();

        output.read_exact(&mut [0]).unwrap();
        let deadline = Instant::now() + Duration::from_secs(60);
        while busy_threads(shell.id()) > 0 && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(10));
        }
        let while_reading = busy_threads(shell.id());

        writeln!(shell.stdin.as_mut().unwrap()).unwrap();
        output.read_exact(&mut [0]).unwrap();
        let while_looping = busy_threads(shell.id());

        shell.kill().unwrap();
        shell.wait().unwrap();
        assert_eq!((while_reading, while_looping), (0, 1));
    }

    #[test]
    fn own_listener_is_recognised_and_other_ports_are_not() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let us = std::process::id() as i32;
        assert_eq!(listens(us, listener.local_addr().unwrap().port()), Some(true));
        let client = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        assert_eq!(listens(us, client.local_addr().unwrap().port()), Some(false));
        assert_eq!((is_server(us), has_connection(us, client.local_addr().unwrap().port())), (Some(true), Some(true)));
    }
}
