// Producers and consumers that stay open between requests. docs/session-protocol.md defines each operation.
//
// To add a feature, write what its FEATURE comments name, and declare it in FEATURES. Add no waiting or retry of your own.

import { isUtf8 } from "node:buffer";

import { BrokerError, Consumer, Producer } from "./example_client.mjs";

export const FEATURES = ["producer", "consumer"];

class Unsupported extends Error {} // the client has no such operation

class ProducerSession {
  constructor(settings) {
    // Wait for all replicas. Pass metadata_age_ms, if your client has it.
    // FEATURE idempotent, compression: the setting of that name
    // FEATURE delivery_timeout, linger: delivery_timeout_ms, linger_ms
    // FEATURE transactions: transactional_id; also initialize the transactions
    // FEATURE plain, scram-sha-256, scram-sha-512: sasl
    this.client = new Producer(settings.bootstrap, settings.request_timeout_ms);
    this.sent = [];
  }

  async call(ask) {
    if (ask.op === "send") {
      this.sent.push(...ask.records.map(record => this.send(record)));
      return {};
    }
    // The example has no flush, so this waits for the result of each record.
    if (ask.op === "flush") return { Sent: await Promise.all(this.sent.splice(0)) };
    // FEATURE finish: close in order, and then take the results
    // FEATURE transactions, end_unflushed: begin, commit_transaction, abort_transaction
    // FEATURE send_offsets: send_offsets
    // FEATURE member_offsets: send_offsets with the group metadata of sessions.get(ask.consumer)
    throw new Unsupported();
  }

  async send({ Topic: topic, Partition: partition, Key, Value, Headers = [] }) {
    const headers = Headers.map(header => [header.Key, toBytes(header.Value)]);
    try {
      const stored = await this.client.send({ topic, partition, key: toBytes(Key), value: toBytes(Value), headers });
      return { Partition: stored.partition, Offset: stored.offset };
    } catch (error) {
      return failure(error);
    }
  }
}

class ConsumerSession {
  constructor(settings) {
    // Turn automatic commits off, and reset to the first record. Pass metadata_age_ms, if your client has it.
    // FEATURE read_committed, rack: the setting of that name
    // FEATURE group, consumer_protocol: group, protocol, session_timeout_ms, heartbeat_ms, rebalance_timeout_ms
    // FEATURE auto_commit: auto_commit_ms
    // FEATURE plain, scram-sha-256, scram-sha-512: sasl
    this.client = new Consumer(settings.bootstrap, settings.request_timeout_ms);
  }

  async call(ask) {
    if (ask.op === "assign") {
      this.client.assign(ask.partitions.map(one => ({ topic: one.Topic, partition: one.Partition, offset: one.Offset })));
      return {};
    }
    if (ask.op === "poll") return this.poll(ask.timeout_ms);
    // FEATURE group, pattern: subscribe, commit; also Rebalances in a poll
    // FEATURE pause: pause, resume
    // FEATURE seek, position, committed, end_offset: the operation of that name
    throw new Unsupported();
  }

  async poll(timeoutMs) {
    try {
      return { Records: (await this.client.poll(timeoutMs)).map(show) };
    } catch (error) {
      return { Errors: [failure(error)] };
    }
  }
}

const sessions = new Map();

export async function answer(ask) {
  try {
    return { value: await dispatch(ask) };
  } catch (error) {
    return error instanceof Unsupported ? { unsupported: "no such operation" } : failure(error);
  }
}

async function dispatch(ask) {
  const session = sessions.get(ask.client);
  if (ask.op === "open") {
    sessions.set(ask.client, ask.kind === "producer" ? new ProducerSession(ask) : new ConsumerSession(ask));
    return {};
  }
  if (ask.op === "close") {
    sessions.delete(ask.client);
    await session?.client.close(); // a close also follows an open that failed
    return {};
  }
  if (!session) throw new Unsupported();
  return session.call(ask);
}

// Add `retriable: true` if your client tells the application to repeat the call.
function failure(error) {
  return error instanceof BrokerError ? { error: error.message, code: error.code } : { error: error.message };
}

function show({ topic, partition, offset, key, value }) {
  return { Topic: topic, Partition: partition, Offset: offset, Key: toJson(key), Value: toJson(value) };
}

function toBytes(text) {
  return text === null ? null : Buffer.from(text);
}

function toJson(bytes) {
  if (bytes === null) return null;
  return isUtf8(bytes) ? bytes.toString() : { hex: bytes.toString("hex") };
}
