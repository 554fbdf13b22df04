//! A relay that lets a test change each response of a broker.

use std::collections::HashMap;
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use codec::{ApiKey, ApiVersion};

use super::relay::{read_frame, replace, set_field, write_frame};

pub struct Response {
    pub api: &'static str,
    pub version: ApiVersion,
    pub correlation_id: i32,
    /// If a test empties it, the connection closes.
    pub frame: Vec<u8>,
}

impl Response {
    /// The setup and the cleanup use one correlation id.
    pub fn is_of_step(&self) -> bool {
        self.correlation_id != 7
    }

    /// Overwrites each field of this name. Returns whether that changed anything.
    pub fn set(&mut self, field: &str, value: &[u8]) -> bool {
        let before = self.frame.clone();
        let key = ApiKey(base::api::named(self.api).unwrap().key);
        let spec = definitions::bundled().api_by_key(key, codec::MessageKind::Response).unwrap();
        let version = codec::response_version(spec, self.version, &self.frame[8..]);
        set_field(&mut self.frame, (key, version), field, value);
        self.frame != before
    }
}

/// Returns the address of the relay.
pub fn start(broker: SocketAddr, edit: impl FnMut(&mut Response) + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let edit = Arc::new(Mutex::new(edit));
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let edit = edit.clone();
            std::thread::spawn(move || {
                let encoded = |address: SocketAddr| [&b"127.0.0.1\0\0"[..], &address.port().to_be_bytes()].concat();
                carry(&client, &TcpStream::connect(broker).unwrap(), |response| {
                    replace(&mut response.frame, &encoded(broker), &encoded(address));
                    edit.lock().unwrap()(response);
                });
            });
        }
    });
    address
}

fn carry(client: &TcpStream, broker: &TcpStream, edit: impl Fn(&mut Response)) {
    let id_at = |frame: &[u8], at: usize| i32::from_be_bytes(*frame[at..].first_chunk().unwrap());
    let open = Mutex::new(HashMap::new());
    for socket in [client, broker] {
        let _ = socket.set_nodelay(true);
    }
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while let Some(frame) = read_frame(client) {
                let [key, version] = [4, 6].map(|at| i16::from_be_bytes([frame[at], frame[at + 1]]));
                open.lock().unwrap().insert(id_at(&frame, 8), (key, ApiVersion(version)));
                write_frame(broker, frame);
            }
            let _ = broker.shutdown(Shutdown::Both);
        });
        while let Some(frame) = read_frame(broker) {
            let correlation_id = id_at(&frame, 4);
            let (key, version) = open.lock().unwrap()[&correlation_id];
            let api = &base::api::with_key(key).unwrap().name;
            let mut response = Response { api, version, correlation_id, frame };
            edit(&mut response);
            if response.frame.is_empty() || write_frame(client, response.frame).is_none() {
                break;
            }
        }
        let _ = client.shutdown(Shutdown::Both);
    });
}
