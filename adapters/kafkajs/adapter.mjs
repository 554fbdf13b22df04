// Speaks the adapter protocol for KafkaJS. The arguments are the folder with Kafka's definitions and that of the library.
import { createRequire } from 'node:module'
import { run, Say } from '../javascript/adapter.mjs'
import { payloads } from './payloads.mjs'

const kafkajs = createRequire(`${process.argv[3]}/package.json`)
const Decoder = kafkajs('./src/protocol/decoder.js')
const { requests } = kafkajs('./src/protocol/requests/index.js')

const apis = new Map()
for (const [name, key] of Object.entries(kafkajs('./src/protocol/requests/apiKeys.js'))) {
  for (const version of requests[name]?.versions ?? []) {
    const protocol = data => requests[name].protocol({ version })(data)
    apis.set(`${key}/${version}`, {
      request: data => protocol(data).request.encode(),
      answer: buffer => protocol({}).response.decode(buffer),
    })
  }
}

// The library creates a private decoder for each response. This captures the latest one.
let decoder
Object.defineProperty(Decoder.prototype, 'buffer', {
  set(value) {
    decoder ??= this
    Object.defineProperty(this, 'buffer', { value, writable: true })
  },
})

await run({
  peer: 'kafkajs',
  version: kafkajs('./package.json').version,
  apis,
  payloads: payloads(kafkajs),
  Writer: kafkajs('./src/protocol/encoder.js'),
  Reader: Decoder,
  empty: () => ({}),
  // Its encoder says: "On the context of this library, empty array and null are the same thing".
  nullArray: [],
  bytes: encoder => encoder.buffer,
  read: async (api, buffer) => {
    decoder = undefined
    const answer = await api.answer(buffer).catch(error => {
      // The library reports error 35 this way.
      if (error.name === 'KafkaJSProtocolError') throw new Say('gap', `the library throws an error code: ${error.message}`)
      throw error
    })
    return { answer, left: decoder ? Math.max(buffer.length - decoder.offset, 0) : buffer.length }
  },
})
