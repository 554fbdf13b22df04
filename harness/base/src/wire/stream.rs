//! A plaintext or TLS socket with a deadline.

use crate::socket::unless_closed;
use rustix::io::Errno;
use rustix::net::{RecvFlags, recv};
use rustls::{ClientConnection, StreamOwned};
use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

/// Whether the call only timed out or was interrupted.
pub(super) fn is_pause(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::Interrupted | ErrorKind::WouldBlock | ErrorKind::TimedOut)
}

/// A socket with a deadline. TLS keeps reading until it has data to return, so a broker that trickles bytes would never
/// trigger the socket's own timeout.
pub(super) struct Timed {
    socket: TcpStream,
    until: Instant,
}

impl Timed {
    /// Wraps a socket. Reads and writes time out until [`Timed::limit`] is called.
    pub fn new(socket: TcpStream) -> Timed {
        Timed { socket, until: Instant::now() }
    }

    pub fn limit(&mut self, time: Duration) -> io::Result<()> {
        self.until = Instant::now() + time;
        unless_closed(self.socket.set_read_timeout(Some(time)))?;
        unless_closed(self.socket.set_write_timeout(Some(time)))
    }

    fn in_time(&self) -> io::Result<()> {
        if Instant::now() < self.until { Ok(()) } else { Err(ErrorKind::TimedOut.into()) }
    }
}

impl Read for Timed {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.in_time()?;
        self.socket.read(buffer)
    }
}

impl Write for Timed {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.in_time()?;
        self.socket.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.socket.flush()
    }
}

/// A connection to a broker, plain or encrypted.
pub(super) enum Stream {
    /// Plaintext.
    Plain(TcpStream),
    /// TLS.
    Tls(Box<StreamOwned<ClientConnection, Timed>>),
}

impl Stream {
    fn socket(&self) -> &TcpStream {
        match self {
            Stream::Plain(socket) => socket,
            Stream::Tls(stream) => &stream.sock.socket,
        }
    }

    /// Ends both directions, unless the peer has done so already.
    pub fn close(&self) {
        let _ = self.socket().shutdown(std::net::Shutdown::Both);
    }

    /// Whether a read would have to wait.
    pub fn is_quiet(&self) -> bool {
        recv(self.socket(), &mut [0], RecvFlags::PEEK | RecvFlags::DONTWAIT)
            .is_err_and(|error| error == Errno::WOULDBLOCK)
    }

    /// Sets how long a read or write blocks.
    pub fn limit(&mut self, time: Duration) -> io::Result<()> {
        match self {
            Stream::Plain(stream) => {
                unless_closed(stream.set_read_timeout(Some(time)))?;
                unless_closed(stream.set_write_timeout(Some(time)))
            }
            Stream::Tls(stream) => stream.sock.limit(time),
        }
    }
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Stream::Plain(stream) => stream.read(buffer),
            Stream::Tls(stream) => stream.read(buffer),
        }
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Stream::Plain(stream) => stream.write(bytes),
            Stream::Tls(stream) => stream.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Stream::Plain(stream) => stream.flush(),
            Stream::Tls(stream) => stream.flush(),
        }
    }
}
