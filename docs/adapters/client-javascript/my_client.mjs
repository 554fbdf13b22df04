import { connect } from "node:net";
import { createInterface } from "node:readline";

import * as sessions from "./sessions.mjs";

class Refused extends Error {} // the client declines to send the call

async function listGroups(bootstrap, timeout) { // your client goes here
  const { hostname, port } = new URL(`tcp://${bootstrap.split(",")[0]}`);
  const socket = connect({ host: hostname, port, signal: AbortSignal.timeout(timeout) });
  const chunks = socket[Symbol.asyncIterator]();
  let data, at;
  const short = () => data.readInt16BE((at += 2) - 2);
  const text = () => { const length = short(); return data.toString("utf8", at, (at += length)); };
  async function call(key, element) { // at version 0, both responses have an error code and then an array
    socket.write(Buffer.from([0, 0, 0, 10, 0, key, 0, 0, 0, 0, 0, key, 255, 255]));
    for (data = Buffer.alloc(0); data.length < 4 || data.length < 4 + data.readInt32BE(0);) {
      data = Buffer.concat([data, (await chunks.next()).value]);
    }
    if (data.readInt16BE(8)) throw new Error(`the broker returned error ${data.readInt16BE(8)}`);
    at = 14;
    return Array.from({ length: Math.min(data.readInt32BE(10), data.length) }, element);
  }
  try {
    const versions = await call(18, () => [short(), short(), short()]);
    if (!versions.some(([key, lowest]) => key === 16 && lowest === 0)) throw new Refused("the broker lacks ListGroups version 0");
    return await call(16, () => [text(), text()][0]);
  } finally {
    socket.destroy();
  }
}

async function answer(ask) {
  if (ask.op === "start") {
    const operations = { list_groups: { shows: [] } };
    return { protocol: 1, peer: "my-client", version: "0.1", operations, sessions: sessions.FEATURES };
  }
  if (ask.op !== "list_groups") return sessions.answer(ask);
  try {
    const groups = await listGroups(ask.bootstrap, ask.timeout_ms);
    return { value: { Groups: groups.map(GroupId => ({ GroupId })) } };
  } catch (error) {
    return { [error instanceof Refused ? "refused" : "error"]: error.message };
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const ask = JSON.parse(line);
  if (ask.op === "stop") break;
  process.stdout.write(JSON.stringify({ id: ask.id, ...await answer(ask) }) + "\n");
}
