//! A tiny producer and consumer for a healthy cluster. Delete this file once sessions.rs calls your client.

use std::collections::HashMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, UNIX_EPOCH};

/// The key and the version of an API.
type Api = (i64, i64);
const PRODUCE: Api = (0, 3);
const FETCH: Api = (1, 4);
const METADATA: Api = (3, 0);
// Attributes of a batch.
const COMPRESSION: i64 = 0x07;
const CONTROL: i64 = 0x20;
const MAX_POLL_RECORDS: usize = 500;

pub enum Error {
    Broker(i64),
    Other(String),
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Error {
        Error::Other(error.to_string())
    }
}

type Result<T> = std::result::Result<T, Error>;

#[derive(Clone)]
pub struct Position {
    pub topic: String,
    pub partition: i64,
    pub offset: i64,
}

pub struct Record {
    pub at: Position,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(String, Option<Vec<u8>>)>,
}

pub struct Producer {
    cluster: Cluster,
    queue: Vec<Record>,
}

impl Producer {
    pub fn new(bootstrap: &str, timeout_ms: Option<u64>) -> Producer {
        Producer { cluster: Cluster::new(bootstrap, timeout_ms), queue: Vec::new() }
    }

    pub fn send(&mut self, record: Record) {
        self.queue.push(record);
    }

    /// Writes the records one by one, and returns where each is stored.
    pub fn flush(&mut self) -> Vec<Result<Position>> {
        std::mem::take(&mut self.queue).into_iter().map(|record| self.produce(record)).collect()
    }

    fn produce(&self, record: Record) -> Result<Position> {
        // No transaction, all replicas.
        let head = [int(2, -1), int(2, -1), int(4, self.cluster.timeout_ms as i64)].concat();
        let mut response = self.cluster.ask_leader(PRODUCE, head, &record.at, sized(batch_of(&record)))?;
        Ok(Position { offset: response.number(8)?, ..record.at })
    }
}

pub struct Consumer {
    cluster: Cluster,
    positions: Vec<Position>,
}

impl Consumer {
    pub fn new(bootstrap: &str, timeout_ms: Option<u64>) -> Consumer {
        Consumer { cluster: Cluster::new(bootstrap, timeout_ms), positions: Vec::new() }
    }

    pub fn assign(&mut self, positions: Vec<Position>) {
        self.positions = positions;
    }

    pub fn poll(&mut self, timeout_ms: i64) -> Result<Vec<Record>> {
        let wait_ms = timeout_ms / self.positions.len().max(1) as i64;
        for position in &mut self.positions {
            let records = fetch(&self.cluster, position, wait_ms)?;
            if !records.is_empty() {
                return Ok(records);
            }
        }
        Ok(Vec::new())
    }
}

/// Returns the next records of a partition, and moves its position past them.
fn fetch(cluster: &Cluster, position: &mut Position, wait_ms: i64) -> Result<Vec<Record>> {
    // Replica, wait, min and max bytes, isolation. A limit of one byte gets exactly one batch (KIP-74).
    let head = [int(4, -1), int(4, wait_ms), int(4, 1), int(4, 1), int(1, 0)].concat();
    let mut response = cluster.ask_leader(FETCH, head, position, [int(8, position.offset), int(4, 1)].concat())?;
    response.take(16)?; // high watermark, last stable offset
    response.skip_array(16)?; // aborted transactions
    if response.number(4)? <= 0 {
        return Ok(Vec::new());
    }
    let (mut records, end) = read_batch(&mut response, position)?;
    records.retain(|record| record.at.offset >= position.offset);
    records.truncate(MAX_POLL_RECORDS);
    position.offset = records.last().map_or(end, |last| last.at.offset + 1);
    Ok(records)
}

struct Cluster {
    bootstrap: String,
    timeout_ms: u64,
}

impl Cluster {
    fn new(bootstrap: &str, timeout_ms: Option<u64>) -> Cluster {
        let bootstrap = bootstrap.split(',').next().unwrap_or_default().to_owned();
        Cluster { bootstrap, timeout_ms: timeout_ms.unwrap_or(30_000) }
    }

    /// Sends a request about one partition. Returns what follows that partition's error code.
    fn ask_leader(&self, api: Api, head: Vec<u8>, at: &Position, tail: Vec<u8>) -> Result<Reader> {
        let body = [head, one_topic(&at.topic), int(4, 1), int(4, at.partition), tail].concat();
        let mut response = self.ask(&self.leader(at)?, api, body)?;
        response.take(if api == FETCH { 8 } else { 4 })?; // throttle time of a fetch, count of topics
        response.string()?;
        response.take(8)?; // count of partitions, index
        response.check_code()?;
        Ok(response)
    }

    fn leader(&self, at: &Position) -> Result<String> {
        let (mut response, mut nodes) = (self.ask(&self.bootstrap, METADATA, one_topic(&at.topic))?, HashMap::new());
        for _ in 0..response.number(4)? {
            nodes.insert(response.number(4)?, format!("{}:{}", response.string()?, response.number(4)?));
        }
        response.take(4)?; // count of topics
        response.check_code()?;
        response.string()?;
        for _ in 0..response.number(4)? {
            response.take(2)?; // error code
            let (index, leader) = (response.number(4)?, response.number(4)?);
            if let Some(address) = nodes.get(&leader).filter(|_| index == at.partition) {
                return Ok(address.clone());
            }
            response.skip_array(4)?; // replicas
            response.skip_array(4)?; // those in sync
        }
        Err(Error::Other(format!("partition {} has no leader", at.partition)))
    }

    fn ask(&self, address: &str, (key, version): Api, body: Vec<u8>) -> Result<Reader> {
        let mut socket = TcpStream::connect(address)?;
        socket.set_read_timeout(Some(Duration::from_millis(self.timeout_ms)))?;
        // The header ends with a correlation id and no client id.
        socket.write_all(&sized([int(2, key), int(2, version), int(4, 0), int(2, -1), body].concat()))?;
        let (mut size, mut data) = ([0; 4], Vec::new());
        socket.read_exact(&mut size)?;
        socket.take(u32::from_be_bytes(size).into()).read_to_end(&mut data)?;
        Ok(Reader { data, at: 4 })
    }
}

struct Reader {
    data: Vec<u8>,
    at: usize,
}

impl Reader {
    fn take(&mut self, size: i64) -> Result<Vec<u8>> {
        let taken = usize::try_from(size).ok().and_then(|size| self.data.get(self.at..)?.get(..size));
        let taken = taken.ok_or_else(|| Error::Other("the response ends early".to_owned()))?;
        self.at += taken.len();
        Ok(taken.to_vec())
    }

    fn number(&mut self, size: i64) -> Result<i64> {
        let bytes = self.take(size)?;
        let sign = if bytes[0] < 0x80 { 0 } else { -1 };
        Ok(bytes.into_iter().fold(sign, |number, byte| number << 8 | i64::from(byte)))
    }

    fn string(&mut self) -> Result<String> {
        let size = self.number(2)?;
        Ok(String::from_utf8_lossy(&self.take(size)?).into_owned())
    }

    fn skip_array(&mut self, element_size: i64) -> Result<()> {
        let count = self.number(4)?.max(0);
        self.take(count * element_size).map(drop)
    }

    fn check_code(&mut self) -> Result<()> {
        match self.number(2)? {
            0 => Ok(()),
            code => Err(Error::Broker(code)),
        }
    }

    fn varint(&mut self) -> Result<i64> {
        let mut zigzag = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.take(1)?[0];
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                break;
            }
        }
        Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64))
    }

    fn varbytes(&mut self) -> Result<Option<Vec<u8>>> {
        let size = self.varint()?;
        (size >= 0).then(|| self.take(size)).transpose()
    }
}

/// Returns the records, and the offset after the batch.
fn read_batch(batch: &mut Reader, of: &Position) -> Result<(Vec<Record>, i64)> {
    let base = batch.number(8)?;
    batch.take(8)?; // length, leader epoch
    let magic = batch.number(1)?;
    batch.take(4)?; // checksum
    let (attributes, last_delta) = (batch.number(2)?, batch.number(4)?);
    if magic != 2 || attributes & COMPRESSION != 0 {
        return Err(Error::Other("the example reads only uncompressed batches of format 2".to_owned()));
    }
    batch.take(30)?; // timestamps, producer, sequence
    let (mut records, count) = (Vec::new(), if attributes & CONTROL == 0 { batch.number(4)? } else { 0 });
    for _ in 0..count {
        let mut fields = Reader { data: batch.varbytes()?.unwrap_or_default(), at: 0 };
        fields.take(1)?; // attributes
        fields.varint()?; // timestamp
        let at = Position { offset: base + fields.varint()?, ..of.clone() };
        records.push(Record { at, key: fields.varbytes()?, value: fields.varbytes()?, headers: Vec::new() });
    }
    Ok((records, base + last_delta + 1))
}

fn batch_of(Record { key, value, headers, .. }: &Record) -> Vec<u8> {
    let mut fields = [vec![0; 3], varbytes(key.as_deref()), varbytes(value.as_deref())].concat();
    fields.extend(varint(headers.len() as i64));
    for (name, content) in headers {
        fields.extend([varbytes(Some(name.as_bytes())), varbytes(content.as_deref())].concat());
    }
    let now = int(8, UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64);
    // Attributes, last offset delta, timestamps, no producer id, epoch or sequence, one record.
    let checked = [int(2, 0), int(4, 0), now.clone(), now, vec![0xff; 14], int(4, 1), varbytes(Some(&fields))].concat();
    // Offset, leader epoch, magic.
    [int(8, 0), sized([int(4, -1), int(1, 2), int(4, crc32c(&checked).into()), checked].concat())].concat()
}

fn one_topic(name: &str) -> Vec<u8> {
    [int(4, 1), int(2, name.len() as i64), name.into()].concat()
}

fn int(size: usize, number: i64) -> Vec<u8> {
    number.to_be_bytes()[8 - size..].to_vec()
}

fn sized(data: Vec<u8>) -> Vec<u8> {
    [int(4, data.len() as i64), data].concat()
}

fn varbytes(data: Option<&[u8]>) -> Vec<u8> {
    data.map_or_else(|| varint(-1), |data| [&varint(data.len() as i64), data].concat())
}

fn varint(number: i64) -> Vec<u8> {
    let (mut zigzag, mut bytes) = (((number << 1) ^ (number >> 63)) as u64, Vec::new());
    while zigzag >= 0x80 {
        bytes.push(zigzag as u8 | 0x80);
        zigzag >>= 7;
    }
    bytes.push(zigzag as u8);
    bytes
}

fn crc32c(data: &[u8]) -> u32 {
    let step = |crc: u32, _| (crc >> 1) ^ if crc & 1 == 1 { 0x82f6_3b78 } else { 0 };
    !data.iter().fold(u32::MAX, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), step))
}
