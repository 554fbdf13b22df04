// Speaks the adapter protocol for KafkaTS. The arguments are the folder with Kafka's definitions and that of the library.
import { createRequire } from 'node:module'
import { run, Say } from '../javascript/adapter.mjs'

const library = createRequire(`${process.argv[3]}/package.json`)
const { API } = library('./dist/api/index.js')
const { Connection } = library('./dist/connection.js')
const { Decoder } = library('./dist/utils/decoder.js')
const { Encoder } = library('./dist/utils/encoder.js')

// Whether the last response had tagged fields.
let tags
const readTagBuffer = Decoder.prototype.readTagBuffer
Decoder.prototype.readTagBuffer = function () {
  const found = readTagBuffer.call(this)
  tags ||= Object.keys(found).length > 0
  return found
}

// The library throws an exception that wraps a response with error codes.
const unwrap = error => {
  if (error.response) return error.response
  throw error
}

// The client's connection, without a socket. Any request gets this response.
const receive = (api, body) => {
  const connection = new Connection({ clientId: '', connection: {}, requestTimeout: 60_000 })
  connection.connected = true
  connection.write = async (_socket, request) => {
    const header = Buffer.alloc(api.responseHeaderVersion === 1 ? 9 : 8)
    header.writeInt32BE(header.length - 4 + body.length)
    request.copy(header, 4, 8, 12)
    connection.handleData(Buffer.concat([header, body]))
  }
  return connection.sendRequest({ ...api, request: encoder => encoder }).catch(unwrap)
}

// Each API object is the newest version, and links to the previous one.
const apis = new Map()
for (let api of Object.values(API)) {
  for (; api; api = api.fallback) {
    const { request, response } = api
    apis.set(`${api.apiKey}/${api.apiVersion}`, {
      api,
      request: data => {
        // In ApiVersions, null stands for the library's own name and version.
        if ([data.clientSoftwareName, data.clientSoftwareVersion].includes(null)) throw new Say('unsupported', 'null is its own name')
        // Before version 8, OffsetFetch takes its one group from a list.
        if (typeof data.groups === 'object' && data.groups) data.groups = Object.values(data.groups)
        return request(new Encoder(), data)
      },
      answer: async buffer => {
        try {
          return await response(new Decoder(buffer))
        } catch (error) {
          return unwrap(error)
        }
      },
    })
  }
}

await run({
  peer: 'kafka-ts',
  version: library('./package.json').version,
  apis,
  Writer: Encoder,
  Reader: Decoder,
  empty: () => ({}),
  nullArray: null,
  uuid: id => id.replaceAll('-', ''),
  bytes: encoder => encoder.value(),
  read: async ({ api }, body) => {
    tags = false
    // The connection rejects a response with trailing bytes.
    return { answer: await receive(api, body), left: 0, tags }
  },
})
