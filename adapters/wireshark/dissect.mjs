// Runs Wireshark's dissector of Kafka on frames, and returns what it shows.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, join } from 'node:path'

const library = process.argv[3]
const file = name => join(library, 'dist', name)
const wireshark = await createRequire(file('wiregasm.js'))('./wiregasm.js')({
  locateFile: path => file(basename(path)),
  wasmBinary: readFileSync(file('wiregasm.wasm')),
  getPreloadedPackage: () => Uint8Array.from(readFileSync(file('wiregasm.data'))).buffer,
  ...Object.fromEntries(['print', 'printErr', 'handleStatus'].map(name => [name, () => {}])),
})
wireshark.init()

// Numbers in big-endian order, each with its size.
export const numbers = (...all) => Buffer.concat(all.map(([size, number]) => {
  const bytes = Buffer.alloc(size)
  bytes.writeIntBE(number, 0, size)
  return bytes
}))

// A packet of a capture, without a link layer. Kafka's port is 9092.
const packet = (payload, toBroker) => {
  const [from, to] = toBroker ? [32000, 9092] : [9092, 32000]
  const ip = Buffer.concat([numbers([2, 0x4500], [2, 40 + payload.length], [4, 0], [1, 64], [1, 6], [2, 0]), Buffer.from('7f0000017f000001', 'hex')])
  const tcp = numbers([2, from], [2, to], [4, 1], [4, 1], [2, 0x5018], [2, 32000], [4, 0])
  const record = Buffer.alloc(16)
  for (const at of [8, 12]) record.writeUInt32LE(40 + payload.length, at)
  return Buffer.concat([record, ip, tcp, payload])
}

// Returns all of Wireshark's fields and remarks for the last frame.
export const dissect = (...frames) => {
  const head = Buffer.from('d4c3b2a1020004000000000000000000ffff000065000000', 'hex')
  const packets = frames.map((frame, at) => packet(Buffer.concat([numbers([4, frame.length]), frame]), at === 0))
  wireshark.FS.writeFile('/uploads/a.pcap', Buffer.concat([head, ...packets]))
  const session = new wireshark.DissectSession('/uploads/a.pcap')
  session.load()
  const all = []
  const walk = (tree, inTags) => {
    for (let at = 0; at < tree.size(); at++) {
      const { label, filter, start, length, tree: inner } = tree.get(at)
      const isTags = label === 'Tagged fields'
      const value = inTags ? undefined : /^kafka\.[\w.]+ == (.*)$/s.exec(filter)?.[1]
      if (label.startsWith('Kafka') || all.length) all.push({ label, start, size: length, isTags, value })
      walk(inner, inTags || isTags)
    }
    // Each list is a copy in the memory of WebAssembly, which no garbage collector frees.
    tree.delete()
  }
  const { tree, ...rest } = session.getFrame(frames.length)
  walk(tree, false)
  Object.values(rest).forEach(list => list.delete?.())
  session.delete()
  return all
}

// The header of a request, without a client id.
export const header = (key, version) => numbers([2, key], [2, version], [4, 7], [2, -1])

// Finds Wireshark's report of a malformed packet. Trailing bytes do not count.
export const malformed = shown => shown.find(({ label }) => (
  /^(\[Malformed Packet|Expert Info \(\w+\/Malformed\))/.test(label) && !label.includes('does not end at')
))?.label
