//! Your client goes here.

use std::io::{Error, ErrorKind, Read, Result, Write};
use std::{net::TcpStream, time::Duration};

pub fn list_groups(bootstrap: &str, timeout: Duration) -> Result<Vec<String>> {
    let socket = &mut TcpStream::connect(bootstrap.split(',').next().unwrap_or_default())?;
    socket.set_read_timeout(Some(timeout))?;
    if !call(socket, 18, read::<6>)?.iter().any(|api| api.starts_with(&[0, 16, 0, 0])) {
        return Err(Error::new(ErrorKind::Unsupported, "the broker lacks ListGroups version 0"));
    }
    call(socket, 16, |socket| Ok((text(socket)?, text(socket)?).0))
}

/// At version 0, both responses have an error code and then an array.
fn call<T>(socket: &mut TcpStream, key: u8, element: fn(&mut TcpStream) -> Result<T>) -> Result<Vec<T>> {
    socket.write_all(&[0, 0, 0, 10, 0, key, 0, 0, 0, 0, 0, key, 255, 255])?;
    read::<8>(socket)?;
    match i16::from_be_bytes(read(socket)?) {
        0 => (0..i32::from_be_bytes(read(socket)?)).map(|_| element(socket)).collect(),
        code => Err(Error::other(format!("the broker returned error {code}"))),
    }
}

fn read<const N: usize>(socket: &mut TcpStream) -> Result<[u8; N]> {
    let mut bytes = [0; N];
    socket.read_exact(&mut bytes).map(|()| bytes)
}

fn text(socket: &mut TcpStream) -> Result<String> {
    let mut bytes = vec![0; u16::from_be_bytes(read(socket)?).into()];
    socket.read_exact(&mut bytes)?;
    String::from_utf8(bytes).map_err(Error::other)
}
