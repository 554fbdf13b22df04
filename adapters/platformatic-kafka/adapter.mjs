// Speaks the adapter protocol for @platformatic/kafka. The arguments are the folder with Kafka's definitions and the library's.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../javascript/adapter.mjs'
import { payloads } from './payloads.mjs'

const library = process.argv[3]
const load = file => import(join(library, 'dist', file))
const { Reader } = await load('protocol/reader.js')
const { Writer } = await load('protocol/writer.js')

// Captures the request writer and the response parser that an API passes to its connection.
const sent = (api, data) => {
  let parts
  // Its arguments are the fields of the request.
  const fields = Array.from({ length: 16 }, (_, at) => data[at])
  api({ send: (_key, _version, write, read) => (parts = { write, read }) }, ...fields, () => {})
  return parts
}

// Each version of an API is a file.
const apis = new Map()
for (const file of readdirSync(join(library, 'dist/apis'), { recursive: true }).filter(file => /-v\d+\.js$/.test(file))) {
  const { api } = await load(join('apis', file))
  apis.set(`${api.key}/${api.version}`, {
    request: data => sent(api, data).write(),
    answer: buffer => {
      try {
        return sent(api, []).read(0, api.key, api.version, Reader.from(buffer))
      } catch (error) {
        // The library throws an exception that wraps a response with error codes.
        if (error.response) return error.response
        throw error
      }
    },
  })
}

// The library creates a reader for each response. Track the latest one, and whether it found tagged fields.
let reader
let tags
const { from } = Reader
Reader.from = buffer => (reader = from(buffer))
const skip = Reader.prototype.readTaggedFields
Reader.prototype.readTaggedFields = function () {
  tags ||= this.peekUnsignedVarInt() > 0
  return skip.call(this)
}

await run({
  peer: 'platformatic-kafka',
  version: JSON.parse(readFileSync(join(library, 'package.json'))).version,
  apis,
  payloads: await payloads(load),
  Writer,
  Reader,
  empty: () => ({}),
  nullArray: null,
  bytes: writer => writer.buffer,
  read: async (api, buffer) => {
    tags = false
    const answer = api.answer(buffer)
    return { answer, left: Math.max(reader.remaining, 0), tags }
  },
})
