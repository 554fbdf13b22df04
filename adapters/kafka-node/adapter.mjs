// Speaks the adapter protocol for kafka-node. The arguments are the folder with Kafka's definitions and that of the library.
import { createRequire } from 'node:module'
import { noting, place, run, Say } from '../javascript/adapter.mjs'

const library = createRequire(`${process.argv[3]}/package.json`)
const { apiMap } = library('./lib/protocol/protocolVersions.js')
const { REQUEST_TYPE } = library('./lib/protocol/protocol_struct.js')

const gap = why => { throw new Say('gap', why) }

// The library's functions take the client id, the correlation id and the request's fields, and return a whole frame.
const HEADER = 4 + 2 + 2 + 4 + 2
const apis = new Map()
for (const [name, versions] of Object.entries(apiMap)) {
  for (const [version, [encode]] of (versions ?? []).entries()) {
    const request = data => {
      const frame = encode?.('', 0, ...Array.from({ length: 8 }, (_, at) => data[at]))
      return frame instanceof Buffer ? frame.subarray(HEADER) : gap('this adapter does not support requests that are built in several steps')
    }
    apis.set(`${REQUEST_TYPE[name]}/${version}`, { request, answer: () => gap('the library does not expose the response') })
  }
}

// The library writes a length like any other number, so only the definition can say what comes next.
const writes = async (Writer, request, definition, version) => {
  const notes = []
  const note = name => (name === 'make' ? () => Buffer.alloc(0) : function (value) {
    notes.push(place(value))
    return this
  })
  await noting(Writer.prototype, note, request)
  // Drop the header, and the size and payload writes that wrap each frame.
  const body = notes.slice(5, -2)
  const next = () => body.shift() ?? gap('the library has fewer fields than the definition')
  const isSame = (a, b) => a?.length === b.length && b.every((step, at) => step === a[at])
  const text = () => [next(), next()][1]
  const scalar = type => (['string', 'bytes'].includes(type) ? text() : next())
  const fields = all => definition.split(all, version)[0].map(field => {
    if (!field.type.startsWith('[]')) return scalar(field.type)
    next()
    const inner = definition.inner(field)
    const found = inner ? fields(inner) : [scalar(field.type.slice(2))]
    // An element's path is its array's path plus an index.
    const path = found.find(one => one.path)?.path ?? gap(`the library always writes a constant for ${field.name}`)
    const end = path.lastIndexOf(0)
    return { path: path.slice(0, end), inner: found }
  })
  const found = fields(definition.fields)
  return body.length ? gap('the library has more fields than the definition') : found
}

await run({
  peer: 'kafka-node',
  version: library('./package.json').version,
  apis,
  Writer: library('buffermaker'),
  Reader: class {},
  writes,
  empty: () => [],
  nullArray: null,
  bytes: body => body,
  read: api => api.answer(),
})
