//! Forwards the frames between the suite and a broker, and causes trouble on the way.

use std::collections::HashMap;
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use codec::{ApiKey, ApiVersion, MessageKind};
use show::{Message, Parts};

/// The version of each request, by its correlation id.
type Versions = HashMap<Vec<u8>, ApiVersion>;

/// That of the in-memory broker.
pub const PASSWORD: &str = "a-password";

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Trouble {
    None,
    Malformed,
    TrailingBytes,
    WrongId,
    Closed,
    /// Each error code is UNKNOWN_SERVER_ERROR.
    Refusal,
    /// Each compressed batch gets UNSUPPORTED_FOR_MESSAGE_FORMAT.
    NoCompression,
    Throttling,
    /// On each connection, the first request of the API is late, as behind a proxy that has to connect first.
    LateRequest,
    /// Each request of the API is late.
    LateRequests,
    /// All sessions end, and the broker refuses the password from then on.
    ExpiredLogin,
    /// Every connection ends from then on.
    LostNetwork,
    /// Each response is delayed from then on, so that cleaning up takes seconds.
    CtrlC,
}

#[derive(Clone, Copy, Debug)]
pub enum Often {
    Once,
    EverySecondTime,
    Always,
}

impl Often {
    pub const ALL: [Often; 3] = [Often::Once, Often::EverySecondTime, Often::Always];
}

pub struct Relay {
    pub address: SocketAddr,
    /// The address that the broker advertises, which the relay replaces with its own.
    advertised: SocketAddr,
    key: i16,
    trouble: Trouble,
    often: Often,
    /// The number of responses of that API so far.
    seen: AtomicUsize,
}

pub fn read_frame(mut from: &TcpStream) -> Option<Vec<u8>> {
    let mut size = [0; 4];
    from.read_exact(&mut size).ok()?;
    let mut frame = vec![0; 4 + u32::from_be_bytes(size) as usize];
    from.read_exact(&mut frame[4..]).ok()?;
    Some(frame)
}

pub fn write_frame(mut to: &TcpStream, mut frame: Vec<u8>) -> Option<()> {
    let size = u32::try_from(frame.len() - 4).ok()?;
    frame[..4].copy_from_slice(&size.to_be_bytes());
    to.write_all(&frame).ok()
}

pub fn replace(frame: &mut [u8], old: &[u8], new: &[u8]) {
    while let Some(at) = frame.windows(old.len()).position(|bytes| bytes == old) {
        frame[at..at + new.len()].copy_from_slice(new);
    }
}

/// Damages the checksum of a compressed batch, so that the broker does not store it. Returns whether there is one.
fn spoil_compressed(frame: &mut [u8]) -> bool {
    // The leader epoch, the magic, the checksum and the attributes.
    let is_compressed = |bytes: &[u8]| bytes.starts_with(b"\xff\xff\xff\xff\x02") && bytes[9] == 0 && bytes[10] & 7 > 0;
    let Some(at) = frame.windows(11).position(is_compressed) else { return false };
    frame[at + 5] ^= 1;
    true
}

/// Overwrites each field of this name in a response.
pub fn set_field(frame: &mut [u8], (key, version): (ApiKey, ApiVersion), field: &str, value: &[u8]) {
    let protocol = definitions::bundled();
    let spec = protocol.api_by_key(key, MessageKind::Response).unwrap();
    let bytes = frame[4..].to_vec();
    let message = Message::read(protocol, spec, version, Parts { size: false, header: true }, &bytes).unwrap();
    message.body().unwrap().walk(&mut |path, _, node| {
        if path.ends_with(field) {
            frame[4 + node.node().start as usize..][..value.len()].copy_from_slice(value);
        }
    });
}

impl Relay {
    pub fn start(broker: SocketAddr, advertised: SocketAddr, api: &str, trouble: Trouble, often: Often) -> Arc<Relay> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let key = base::api::named(api).unwrap().key;
        let relay = Arc::new(Relay {
            address: listener.local_addr().unwrap(),
            advertised,
            key,
            trouble,
            often,
            seen: 0.into(),
        });
        let shared = relay.clone();
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let relay = shared.clone();
                std::thread::spawn(move || relay.carry(&client, &TcpStream::connect(broker).unwrap()));
            }
        });
        relay
    }

    pub fn has_struck(&self) -> bool {
        self.seen.load(Ordering::Relaxed) > 0
    }

    fn carry(&self, client: &TcpStream, broker: &TcpStream) {
        let of_api = Mutex::default();
        for socket in [client, broker] {
            let _ = socket.set_nodelay(true);
        }
        std::thread::scope(|scope| {
            scope.spawn(|| {
                self.carry_requests(client, broker, &of_api);
                let _ = broker.shutdown(Shutdown::Both);
            });
            self.carry_responses(broker, client, &of_api);
            let _ = client.shutdown(Shutdown::Both);
        });
    }

    /// Notes the correlation ids of the troubled API in `of_api`.
    fn carry_requests(&self, client: &TcpStream, broker: &TcpStream, of_api: &Mutex<Versions>) -> Option<()> {
        let is_older = !self.has_struck();
        let mut is_late = self.trouble == Trouble::LateRequest;
        loop {
            let mut frame = read_frame(client)?;
            match self.trouble {
                _ if !self.has_struck() => {}
                Trouble::LostNetwork => return None,
                Trouble::ExpiredLogin if is_older => return None,
                Trouble::ExpiredLogin => replace(&mut frame, PASSWORD.as_bytes(), b"x"),
                _ => {}
            }
            let is_of_api = frame.get(4..6)? == self.key.to_be_bytes();
            if is_of_api && (self.trouble != Trouble::NoCompression || spoil_compressed(&mut frame)) {
                let version = ApiVersion(i16::from_be_bytes(*frame[6..].first_chunk()?));
                of_api.lock().unwrap().insert(frame.get(8..12)?.to_vec(), version);
            }
            if is_of_api && (std::mem::take(&mut is_late) || self.trouble == Trouble::LateRequests) {
                std::thread::sleep(Duration::from_millis(400));
            }
            write_frame(broker, frame)?;
        }
    }

    fn carry_responses(&self, broker: &TcpStream, client: &TcpStream, of_api: &Mutex<Versions>) -> Option<()> {
        let encoded = |address: SocketAddr| [&b"127.0.0.1\0\0"[..], &address.port().to_be_bytes()].concat();
        loop {
            let mut frame = read_frame(broker)?;
            replace(&mut frame, &encoded(self.advertised), &encoded(self.address));
            let version = of_api.lock().unwrap().remove(&frame[4..8]);
            let strikes = version.is_some() && self.is_due();
            match self.trouble {
                Trouble::Malformed if strikes => frame.truncate(10),
                Trouble::TrailingBytes if strikes => frame.extend([0; 2]),
                Trouble::WrongId if strikes => frame[4] ^= 0x40,
                Trouble::Closed if strikes => return None,
                Trouble::Refusal if strikes => self.set(&mut frame, version?, "ErrorCode", &(-1_i16).to_be_bytes()),
                Trouble::NoCompression if strikes => self.set(&mut frame, version?, "ErrorCode", &43_i16.to_be_bytes()),
                Trouble::Throttling if strikes => {
                    self.set(&mut frame, version?, "ThrottleTimeMs", &5_i32.to_be_bytes())
                }
                Trouble::CtrlC if self.has_struck() => std::thread::sleep(Duration::from_millis(100)),
                _ => {}
            }
            write_frame(client, frame)?;
        }
    }

    fn set(&self, frame: &mut [u8], version: ApiVersion, field: &str, value: &[u8]) {
        set_field(frame, (ApiKey(self.key), version), field, value);
    }

    fn is_due(&self) -> bool {
        let number = self.seen.fetch_add(1, Ordering::Relaxed);
        match self.often {
            Often::Once => number == 0,
            Often::EverySecondTime => number.is_multiple_of(2),
            Often::Always => true,
        }
    }
}
