// A tiny producer and consumer for a healthy cluster. Delete this file once sessions.mjs calls your client.

import { connect } from "node:net";

// The key and the version of each API.
const PRODUCE = [0, 3], FETCH = [1, 4], METADATA = [3, 0];
// Attributes of a batch.
const COMPRESSION = 0x07, CONTROL = 0x20;
const MAX_POLL_RECORDS = 500;

export class BrokerError extends Error {
  constructor(code) {
    super(`the broker returned error ${code}`);
    this.code = code;
  }
}

export class Producer {
  constructor(bootstrap, timeoutMs) {
    this.cluster = new Cluster(bootstrap, timeoutMs);
    this.last = Promise.resolve();
  }

  // Writes the record after all earlier ones. Returns its partition and its offset.
  send(record) {
    const stored = this.last.then(() => this.produce(record));
    this.last = stored.catch(() => {});
    return stored;
  }

  close() {
    this.isClosed = true;
  }

  async produce(record) {
    if (this.isClosed) throw new Error("the producer is closed");
    const partition = record.partition ?? 0;
    const head = [int(2, -1), int(2, -1), int(4, this.cluster.timeoutMs)]; // no transaction, all replicas
    const response = await this.cluster.askLeader(PRODUCE, head, record.topic, partition, [sized(batchOf(record))]);
    return { partition, offset: response.number(8) };
  }
}

export class Consumer {
  constructor(bootstrap, timeoutMs) {
    this.cluster = new Cluster(bootstrap, timeoutMs);
    this.positions = [];
  }

  // Each position has a topic, a partition and an offset.
  assign(positions) {
    this.positions = positions;
  }

  async poll(timeoutMs) {
    for (const position of this.positions) {
      const records = await this.fetch(position, Math.floor(timeoutMs / this.positions.length));
      if (records.length) return records;
    }
    return [];
  }

  close() {
    this.positions = [];
  }

  async fetch(position, waitMs) {
    // Replica, wait, min and max bytes, isolation. A limit of one byte gets exactly one batch (KIP-74).
    const head = [int(4, -1), int(4, waitMs), int(4, 1), int(4, 1), int(1, 0)];
    const tail = [int(8, position.offset), int(4, 1)];
    const response = await this.cluster.askLeader(FETCH, head, position.topic, position.partition, tail);
    response.take(16); // high watermark, last stable offset
    response.skipArray(16); // aborted transactions
    if (response.number(4) <= 0) return [];
    const batch = readBatch(response, position);
    const records = batch.records.filter(record => record.offset >= position.offset).slice(0, MAX_POLL_RECORDS);
    position.offset = records.length ? records.at(-1).offset + 1 : batch.end;
    return records;
  }
}

class Cluster {
  constructor(bootstrap, timeoutMs) {
    const { hostname, port } = new URL(`tcp://${bootstrap.split(",")[0]}`);
    this.bootstrap = { host: hostname, port };
    this.timeoutMs = timeoutMs ?? 30_000;
  }

  // Sends a request about one partition. Returns what follows that partition's error code.
  async askLeader(api, head, topic, partition, tail) {
    const body = [...head, oneTopic(topic), int(4, 1), int(4, partition), ...tail];
    const response = await this.ask(await this.leader(topic, partition), api, body);
    response.take(api === FETCH ? 8 : 4); // throttle time of a fetch, count of topics
    response.string();
    response.take(8); // count of partitions, index
    response.checkCode();
    return response;
  }

  async leader(topic, partition) {
    const response = await this.ask(this.bootstrap, METADATA, [oneTopic(topic)]);
    const nodes = new Map();
    for (let left = response.number(4); left > 0; left--) {
      nodes.set(response.number(4), { host: response.string(), port: response.number(4) });
    }
    response.take(4); // count of topics
    response.checkCode();
    response.string();
    for (let left = response.number(4); left > 0; left--) {
      response.take(2); // error code
      const index = response.number(4), leader = response.number(4);
      if (index === partition && nodes.has(leader)) return nodes.get(leader);
      response.skipArray(4); // replicas
      response.skipArray(4); // those in sync
    }
    throw new Error(`partition ${partition} has no leader`);
  }

  async ask(address, [key, version], body) {
    const socket = connect(address);
    socket.setTimeout(this.timeoutMs, () => socket.destroy(new Error("the broker does not answer")));
    const header = [int(2, key), int(2, version), int(4, 0), int(2, -1)]; // correlation id, no client id
    socket.write(sized(Buffer.concat([...header, ...body])));
    let data = Buffer.alloc(0);
    for await (const chunk of socket) {
      data = Buffer.concat([data, chunk]);
      if (data.length >= 4 && data.length >= 4 + data.readInt32BE(0)) return new Reader(data.subarray(8));
    }
    throw new Error("the broker closed the connection");
  }
}

class Reader {
  constructor(data) {
    this.data = data;
  }

  take(size) {
    if (size < 0 || size > this.data.length) throw new Error("the response ends early");
    const taken = this.data.subarray(0, size);
    this.data = this.data.subarray(size);
    return taken;
  }

  number(size) {
    return size === 8 ? Number(this.take(8).readBigInt64BE()) : this.take(size).readIntBE(0, size);
  }

  string() {
    return this.take(this.number(2)).toString();
  }

  skipArray(elementSize) {
    this.take(elementSize * Math.max(this.number(4), 0));
  }

  checkCode() {
    const code = this.number(2);
    if (code) throw new BrokerError(code);
  }

  varint() {
    for (let zigzag = 0n, shift = 0n; ; shift += 7n) {
      const [byte] = this.take(1);
      zigzag |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return Number((zigzag >> 1n) ^ -(zigzag & 1n));
    }
  }

  varbytes() {
    const size = this.varint();
    return size < 0 ? null : this.take(size);
  }
}

// Returns the records, and the offset after the batch.
function readBatch(batch, { topic, partition }) {
  const base = batch.number(8);
  batch.take(8); // length, leader epoch
  const magic = batch.number(1);
  batch.take(4); // checksum
  const attributes = batch.number(2), lastDelta = batch.number(4);
  if (magic !== 2 || attributes & COMPRESSION) throw new Error("the example reads only uncompressed batches of format 2");
  batch.take(30); // timestamps, producer, sequence
  const records = [];
  for (let left = attributes & CONTROL ? 0 : batch.number(4); left > 0; left--) {
    const fields = new Reader(batch.take(batch.varint()));
    fields.take(1); // attributes
    fields.varint(); // timestamp
    records.push({ topic, partition, offset: base + fields.varint(), key: fields.varbytes(), value: fields.varbytes() });
  }
  return { records, end: base + lastDelta + 1 };
}

function batchOf({ key, value, headers }) {
  const ofHeaders = headers.flatMap(([name, content]) => [varbytes(Buffer.from(name)), varbytes(content)]);
  const fields = Buffer.concat([Buffer.alloc(3), varbytes(key), varbytes(value), varint(headers.length), ...ofHeaders]);
  const now = int(8, Date.now());
  // Attributes, last offset delta, timestamps, no producer id, epoch or sequence, one record.
  const checked = Buffer.concat([int(2, 0), int(4, 0), now, now, Buffer.alloc(14, 0xff), int(4, 1), varbytes(fields)]);
  const rest = Buffer.concat([int(4, -1), int(1, 2), int(4, crc32c(checked)), checked]); // leader epoch, magic
  return Buffer.concat([int(8, 0), sized(rest)]);
}

function oneTopic(name) {
  const bytes = Buffer.from(name);
  return Buffer.concat([int(4, 1), int(2, bytes.length), bytes]);
}

function int(size, number) {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(BigInt(number));
  return bytes.subarray(8 - size);
}

function sized(data) {
  return Buffer.concat([int(4, data.length), data]);
}

function varbytes(data) {
  return data === null ? varint(-1) : Buffer.concat([varint(data.length), data]);
}

function varint(number) {
  const bytes = [];
  let zigzag = ((number << 1) ^ (number >> 31)) >>> 0;
  for (; zigzag >= 0x80; zigzag >>>= 7) bytes.push((zigzag & 0x7f) | 0x80);
  return Buffer.from([...bytes, zigzag]);
}

function crc32c(data) {
  let crc = -1;
  for (const byte of data) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc;
}
