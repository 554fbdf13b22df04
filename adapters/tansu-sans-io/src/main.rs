//! Speaks the adapter protocol for the crate tansu-sans-io. The crate works on whole frames, so the adapter adds a
//! header before decoding and strips it after encoding.

use adapter::{Codec, Json};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use serde_json::Value;
use tansu_sans_io::record::deflated::{Batch, Frame as Records};
use tansu_sans_io::{ApiKey, ApiName, Body, Error, Frame, Header, RootMessageMeta};

#[path = "../../rust/adapter.rs"]
mod adapter;
mod batches;

/// The bytes that a frame has before the body, with null for the client's name.
fn header<T: ApiKey + ApiName>(version: i16) -> (bool, BytesMut) {
    let is_request = T::NAME.ends_with("Request");
    let all = RootMessageMeta::messages();
    let message = if is_request { all.requests() } else { all.responses() }[&T::KEY];
    let mut bytes = BytesMut::zeroed(4);
    if is_request {
        bytes.put_i16(T::KEY);
        bytes.put_i16(version);
    }
    bytes.put_i32(7);
    if is_request {
        bytes.put_i16(-1);
    }
    // The header of an ApiVersions response never has tagged fields.
    if message.is_flexible(version) && (is_request || T::KEY != 18) {
        bytes.put_u8(0);
    }
    (is_request, bytes)
}

impl<T: ApiKey + ApiName + Clone + Into<Body> + TryFrom<Body, Error = Error>> Codec for T {
    fn decoded(bytes: &mut Bytes, version: i16) -> Result<Self, String> {
        let (is_request, mut header) = header::<T>(version);
        let size = header.len() - 4 + bytes.len();
        header[..4].copy_from_slice(&u32::try_from(size).expect("it fits").to_be_bytes());
        let frame = header.chain(bytes);
        let frame = if is_request {
            Frame::request_from_bytes(frame)
        } else {
            Frame::response_from_bytes(frame, T::KEY, version)
        };
        frame.and_then(|frame| T::try_from(frame.body)).map_err(|error| error.to_string())
    }

    fn encode_to(&self, bytes: &mut BytesMut, version: i16) -> Result<(), String> {
        let (is_request, header) = header::<T>(version);
        let body = self.clone().into();
        let frame = if is_request {
            let header = Header::Request { api_key: T::KEY, api_version: version, correlation_id: 7, client_id: None };
            Frame::request(header, body)
        } else {
            Frame::response(Header::Response { correlation_id: 7 }, body, T::KEY, version)
        };
        bytes.put(frame.map_err(|error| error.to_string())?.slice(header.len()..));
        Ok(())
    }
}

impl Json for Records {
    fn json(&self) -> Value {
        let batches: Vec<u8> = self.batches.iter().cloned().flat_map(Bytes::from).collect();
        Bytes::from(batches).json()
    }
    fn parse(value: &Value) -> Result<Self, String> {
        let mut bytes = Bytes::parse(value)?;
        let mut batches = Vec::new();
        while bytes.has_remaining() {
            // A batch begins with its offset and the length of what follows.
            let length = bytes.get(8..12).map_or(0, |mut length| length.get_u32() as usize);
            let batch = bytes.split_to(bytes.len().min(12 + length));
            batches.push(Batch::try_from(batch).map_err(|error| error.to_string())?);
        }
        Ok(Records { batches })
    }
}

fn main() -> std::process::ExitCode {
    adapter::run("tansu-sans-io", Some(&batches::BATCHES))
}
