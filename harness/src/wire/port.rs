//! Closes and reserves ports of 127.0.0.1.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::fd::OwnedFd;

use rustix::io::{FdFlags, fcntl_setfd};
use rustix::net;

/// Stops listening at once. A drop is not enough: a child that another thread is starting has a copy of every descriptor
/// until its `exec`, and the copy accepts connections. macOS cannot shut a listener down, so there this is a drop.
pub fn close(listener: TcpListener) {
    let _ = net::shutdown(&listener, net::Shutdown::Both);
    drop(listener);
}

/// Binds a port without listening on it, so that connections are refused.
pub fn refusing(port: u16) -> io::Result<OwnedFd> {
    let socket = net::socket(net::AddressFamily::INET, net::SocketType::STREAM, None)?;
    fcntl_setfd(&socket, FdFlags::CLOEXEC)?;
    // A port that had a listener still has its connections.
    net::sockopt::set_socket_reuseaddr(&socket, port != 0)?;
    net::bind(&socket, &SocketAddr::from((Ipv4Addr::LOCALHOST, port)))?;
    Ok(socket)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_child_does_not_keep_a_reserved_port() {
        let socket = refusing(0).unwrap();
        let name = format!("socket:[{}]", rustix::fs::fstat(&socket).unwrap().st_ino);
        let listed = std::process::Command::new("ls").args(["-l", "/proc/self/fd/"]).output().unwrap();
        let listed = String::from_utf8(listed.stdout).unwrap();
        assert!(listed.contains("pipe:[") && !listed.contains(&name), "{listed}");
    }
}
