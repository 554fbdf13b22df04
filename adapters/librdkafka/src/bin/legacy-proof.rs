//! Shows without the suite how librdkafka reads a message in format 1 from a response to Fetch version 12.
//!
//! A broker serves one message with the key `k` and the value `v`, and the proof prints what an application gets.

use std::ffi::{CString, c_void};
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::{ptr, slice, thread};

use rdkafka_sys as rd;

const FETCH: u8 = 1;
const METADATA: u8 = 3;
const API_VERSIONS: u8 = 18;

fn main() -> io::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = CString::new(listener.local_addr()?.to_string())?;
    thread::spawn(move || listener.incoming().flatten().for_each(|client| drop(thread::spawn(|| answer(client)))));
    // SAFETY: nothing is destroyed, and a message's key and value have the stated lengths.
    unsafe {
        let conf = rd::rd_kafka_conf_new();
        rd::rd_kafka_conf_set(conf, c"bootstrap.servers".as_ptr(), address.as_ptr(), ptr::null_mut(), 0);
        rd::rd_kafka_conf_set(conf, c"check.crcs".as_ptr(), c"true".as_ptr(), ptr::null_mut(), 0);
        let client = rd::rd_kafka_new(rd::rd_kafka_type_t::RD_KAFKA_CONSUMER, conf, ptr::null_mut(), 0);
        let topic = rd::rd_kafka_topic_new(client, c"t".as_ptr(), ptr::null_mut());
        rd::rd_kafka_consume_start(topic, 0, 0);
        let message = rd::rd_kafka_consume(topic, 0, 30_000).as_ref().expect("a message arrives");
        let shown = |start: *mut c_void, size| {
            (!start.is_null()).then(|| String::from_utf8_lossy(slice::from_raw_parts(start.cast(), size)))
        };
        let (key, value) = (shown(message.key, message.key_len), shown(message.payload, message.len));
        println!("error {}, key {key:?}, value {value:?}", message.err as i32);
    }
    Ok(())
}

/// Answers until the client hangs up.
fn answer(mut client: TcpStream) -> io::Result<()> {
    let port = i32::from(client.local_addr()?.port()).to_be_bytes();
    loop {
        let mut size = [0; 4];
        client.read_exact(&mut size)?;
        let mut request = vec![0; u32::from_be_bytes(size) as usize];
        client.read_exact(&mut request)?;
        let body = match request[1] {
            // Produce 0 to 3, Fetch 0 to 12, Metadata 0 to 1.
            API_VERSIONS => b"\0\0\x04\0\0\0\0\0\x03\0\0\x01\0\0\0\x0c\0\0\x03\0\0\0\x01\0\0\0\0\0\0".to_vec(),
            // This broker is node 1, and leads the only partition of `t`.
            METADATA => {
                let topic = b"\0\0\0\x01\0\0\0\x01t\0\0\0\0\x01\0\0\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\0";
                [&b"\0\0\0\x01\0\0\0\x01\0\x09127.0.0.1"[..], &port, b"\xff\xff\0\0\0\x01", topic].concat()
            }
            FETCH => fetched(),
            _ => return Ok(()),
        };
        client.write_all(&sized(&[&request[4..8], &body].concat()))?;
    }
}

fn fetched() -> Vec<u8> {
    let (zero, one) = (0_i64.to_be_bytes(), 1_i64.to_be_bytes());
    let checked = [&b"\x01\0"[..], &one, &sized(b"k"), &sized(b"v")].concat();
    let message = [&zero[..], &sized(&[&crc32(&checked).to_be_bytes()[..], &checked].concat())].concat();
    let partition = [&[0; 6][..], &one, &one, &zero, b"\0\xff\xff\xff\xff", &[message.len() as u8 + 1], &message];
    [&[0; 11][..], b"\x02\x02t\x02", &partition.concat(), &[0; 3]].concat()
}

fn sized(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

fn crc32(bytes: &[u8]) -> u32 {
    let shift = |crc: u32, _| (crc >> 1) ^ ((crc & 1) * 0xedb8_8320);
    !bytes.iter().fold(!0, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), shift))
}
