// Speaks the adapter protocol for Wireshark's dissector of Kafka. The arguments are the folder with Kafka's definitions and that of
// Wireshark as WebAssembly.
//
// The dissector produces a tree of fields with byte offsets. The adapter pairs consecutive fields with those of the
// definition. If the dissector omits a field, the adapter reports a gap and the message is not judged.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { Definition, Say, serve, within } from '../javascript/adapter.mjs'
import { dissect, header, malformed, numbers } from './dissect.mjs'

const folder = process.argv[2]
const gap = why => { throw new Say('gap', why) }
const definitions = new Map()
const supports = {}
for (const name of readdirSync(folder).filter(name => name.endsWith('.json'))) {
  const definition = new Definition(join(folder, name))
  if (definition.apiKey === undefined) continue
  const said = dissect(header(definition.apiKey, 32767)).map(one => /Supports v(\d+)(?:-(\d+))?\./.exec(one.label)).find(Boolean)
  if (!said) continue
  definitions.set(definition.name, definition)
  supports[definition.name] = { decode: `${said[1]}-${said[2] ?? said[1]}` }
}

// `size` is in bytes. Wireshark's strings end at a NUL.
const scalar = (type, text, size) => {
  const isPlain = /^"[ !#-[\]-~]{0,120}"$/.test(text) && (text === '"[ Null ]"' || [1, 2].includes(size - text.length + 2))
  if (type === 'bool') return { True: true, False: false }[text] ?? gap(`it shows ${text}`)
  if (type === 'string') return isPlain ? (text === '"[ Null ]"' ? null : text.slice(1, -1)) : gap('Wireshark reformats long and unusual text')
  if (type.includes('int') && /^-?\d+$/.test(text)) return Number.isSafeInteger(+text) ? +text : text
  return type === 'uuid' ? text : gap(`it shows ${type} as ${text}`)
}

await serve({ peer: 'wireshark', version: '4.4.5', language: 'c' }, supports, async ({ op, message, version, part = 'body', bytes }) => {
  const definition = definitions.get(message)
  if (!definition || op !== 'decode') throw new Say('unsupported', `it has no ${op} of ${message}`)
  if (part !== 'body') gap('this adapter does not support headers and frames')
  const [key, isFlexible, isRequest] = [definition.apiKey, within(definition.flexibleVersions, version), definition.type === 'request']
  const tags = Buffer.alloc(isFlexible && (isRequest || key !== 18) ? 1 : 0)
  const body = Buffer.from(bytes, 'hex')
  if (body.length > 32000) gap('this adapter does not support multi-packet messages')
  const request = header(key, version)
  const before = isRequest ? request : numbers([4, 7])
  const frame = Buffer.concat([before, tags, body])
  // Wireshark dissects a response only after a readable request. Zeros are an empty request of any API.
  const shown = isRequest ? dissect(frame) : dissect(Buffer.concat([request, Buffer.alloc(200)]), frame)
  // Two headers of 20 bytes, and the size.
  const start = 44 + before.length + tags.length
  const wrong = malformed(shown)
  if (wrong) throw new Say('error', wrong)
  const found = shown.filter(one => one.start >= start && (one.isTags || one.value !== undefined)).sort((a, b) => a.start - b.start)

  let at = start
  const next = what => {
    const one = found.shift()
    if (one?.start !== at) gap(`it does not show ${what} by itself`)
    at += one.size
    return one
  }
  const count = () => {
    let number = 0
    if (!isFlexible) return (number = body.readInt32BE(at - start)), (at += 4), number
    for (let shift = 0, byte = 128; byte > 127; shift += 7) number += (byte = body[at++ - start]) % 128 * 2 ** shift
    return number - 1
  }
  const value = field => {
    const type = field.type.replace('[]', '')
    const inner = definition.inner(field)
    const one = () => {
      if (inner) return struct(inner)
      const { value, size } = next(field.name)
      return scalar(type, value, size)
    }
    if (!field.type.startsWith('[]')) return inner ? gap('this adapter supports structs only in arrays') : one()
    const length = count()
    return length < 0 ? null : Array.from({ length }, one)
  }
  const struct = fields => {
    const [there, tagged] = definition.split(fields, version)
    const all = there.map(field => [field.name, value(field)])
    if (isFlexible && next('the tagged fields').size > 1) gap('this adapter does not support tagged fields')
    return Object.fromEntries(all)
  }
  const read = struct(definition.fields)
  if (found.length) gap(`it shows ${found[0].label}, which the definition does not have there`)
  return { value: read, left: start + body.length - at }
})
