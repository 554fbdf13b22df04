// Shared by the adapters of JavaScript clients: speaks the adapter protocol, and discovers the library's field names.
//
// A client writes requests and reads responses, with its own field names. Its messages are functions that call a writer
// or reader for each field, in the same order as Kafka's definitions. So we call each function once with a recording
// writer or reader, and with markers instead of values. The markers show where the library keeps the n-th field.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'

// A reply without a value: its key in the adapter protocol, and the reason.
export class Say extends Error {
  constructor(word, why) {
    super(why)
    this.word = word
  }
}

export const within = (versions = 'none', version) => {
  const [first, last = first] = versions.replace('+', '-Infinity').split('-').map(Number)
  return versions !== 'none' && first <= version && version <= last
}

export class Definition {
  constructor(file) {
    Object.assign(this, JSON.parse(readFileSync(file, 'utf8').replace(/^\s*\/\/.*$/gm, '')))
  }

  // Splits the fields of a struct at a version into untagged and tagged ones.
  split(fields, version) {
    const there = fields.filter(field => within(field.versions, version))
    const isTagged = field => within(field.taggedVersions, version)
    return [there.filter(field => !isTagged(field)), there.filter(isTagged)]
  }

  // Whether a message has tagged fields at a version, at any depth.
  isTagged(version, fields = this.fields) {
    const [there, tagged] = this.split(fields, version)
    return tagged.length > 0 || there.some(field => this.isTagged(version, this.inner(field) ?? []))
  }

  inner(field) {
    const name = field.type.replace('[]', '')
    return field.fields ?? this.commonStructs?.find(common => common.name === name)?.fields
  }
}

// Markers for the values of a request. Each remembers its access path.
const paths = new WeakMap()
const mark = path => {
  const element = () => mark([...path, 0])
  const known = {
    then: undefined,
    length: 1,
    map: each => Object.assign([each(element(), 0)], { source: path }),
    forEach: each => each(element(), 0),
    [Symbol.iterator]: () => [element()][Symbol.iterator](),
    [Symbol.toPrimitive]: () => 1,
  }
  const proxy = new Proxy(() => {}, { get: (_, name) => (name in known ? known[name] : mark([...path, name])) })
  paths.set(proxy, path)
  return proxy
}

// Runs a function while the methods of a class only record their calls.
export const noting = async (prototype, note, run) => {
  const methods = Object.getOwnPropertyDescriptors(prototype)
  for (const name of Object.keys(methods)) {
    const noted = name !== 'constructor' && methods[name].writable && note(name)
    if (noted) prototype[name] = noted
  }
  try {
    return await run()
  } catch (error) {
    throw error instanceof Say ? error : new Say('gap', `this adapter cannot trace the library: ${error.message}`)
  } finally {
    Object.defineProperties(prototype, methods)
  }
}

// Returns the path of a marker that was passed to a writer, or the value of a constant.
export const place = value => (paths.has(value) ? { path: paths.get(value) } : { constant: value })

// Lists what a request writes, in order: { path } for a value, { constant }, or { path, inner } for an array.
const writes = async (Writer, request) => {
  const note = name => {
    if (!/^(write|append)/.test(name)) return undefined
    // A varint alone is the count of tagged fields.
    if (/Tag|VarInt$/.test(name)) return function () { return this }
    if (/Buffer$/.test(name)) return () => { throw new Say('gap', 'the library takes these bytes already encoded') }
    return function (value, each) {
      const notes = (this.notes ??= [])
      if (/Encoder$/.test(name)) notes.push(...value.notes)
      else if (!/Array|Map/.test(name)) notes.push(place(value))
      else if (typeof each === 'function' && !paths.has(each)) {
        this.notes = []
        each(this, [...value][0])
        notes.push({ ...place(value), inner: this.notes })
        this.notes = notes
      } else {
        const [one] = value
        notes.push({ path: paths.get(value) ?? value.source, inner: paths.has(one) ? [place(one)] : one.notes })
      }
      return this
    }
  }
  return noting(Writer.prototype, note, async () => (await request()).notes ?? [])
}

// Lists what a response parser reads, in order: { path } for a value in its result, or { path, inner } for an array.
const reads = async (Reader, answer) => {
  let notes = []
  // Each marker is a distinct known error code, because some libraries look it up. 35 would stop the parser.
  const marks = Array.from({ length: 119 }, (_, at) => at + 1).filter(mark => mark !== 35)
  const note = name => {
    if (/^canRead/.test(name)) return () => true
    if (/^peek/.test(name)) return () => 0
    if (!/^read/.test(name)) return undefined
    if (/Tag|VarInt$/.test(name)) return () => ({})
    if (/Async$/.test(name)) return () => { throw new Say('gap', 'this adapter does not read records') }
    if (!/Array|Map/.test(name)) {
      return () => {
        const value = marks.shift()
        notes.push({ value })
        return value
      }
    }
    return function (each) {
      const outer = notes
      notes = []
      const value = [each(this, 0)]
      outer.push({ value, inner: notes })
      notes = outer
      return value
    }
  }
  const result = await noting(Reader.prototype, note, answer)
  const find = (value, wanted) => {
    if (value === wanted || (typeof wanted === 'number' && typeof value === 'string' && value === `${wanted}`)) return []
    for (const [name, one] of typeof value === 'object' ? Object.entries(value ?? {}) : []) {
      const rest = find(one, wanted)
      if (rest) return [name, ...rest]
    }
    return undefined
  }
  const located = (all, root) => all.map(({ value, inner }) => ({ path: find(root, value), inner: inner && located(inner, value[0]) }))
  return located(notes, result)
}

// Pairs the recorded calls with the fields of the definition.
const pair = (definition, fields, version, notes) => {
  const [there, tagged] = definition.split(fields, version)
  if (there.length !== notes.length) {
    throw new Say('gap', `the library has ${notes.length} fields, expected ${there.map(field => field.name)}`)
  }
  const pairs = there.map((field, at) => {
    const inner = definition.inner(field)
    if (!notes[at].path && !('constant' in notes[at])) throw new Say('gap', `the library does not expose the raw ${field.name}`)
    if (field.type.startsWith('[]') !== Boolean(notes[at].inner)) throw new Say('gap', `the library has another type for ${field.name}`)
    if (inner && !notes[at].inner) throw new Say('gap', 'this adapter supports structs only in arrays')
    if (inner) return { ...notes[at], field, inner: pair(definition, inner, version, notes[at].inner) }
    // Some libraries have an object where the definition has a scalar.
    return { ...notes[at], field, inner: undefined, element: notes[at].inner?.[0]?.path }
  })
  return { pairs, tagged, version }
}

const shown = (value, type) => {
  if (value === undefined || value === null) return null
  if (Buffer.isBuffer(value) || type === 'bytes') return { hex: Buffer.from(value).toString('hex') }
  if (type === 'uuid') return value.replaceAll('-', '').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  if (type === 'int64') return String(value)
  if (type === 'float64' && !Number.isFinite(value)) return String(value)
  return value
}

const toJson = (definition, { pairs, tagged, version }, object) => {
  const at = (path, from = object) => path.reduce((value, name) => value?.[name], from)
  const one = ({ path, field, inner, element: within }) => {
    const value = at(path)
    if (!field.type.startsWith('[]') || !value) return shown(value, field.type)
    return Array.from(value, element => (inner ? toJson(definition, inner, element) : shown(at(within, element), field.type.slice(2))))
  }
  // Libraries use Kafka's names for tagged fields.
  const named = (field, from) => {
    const value = from[field.name[0].toLowerCase() + field.name.slice(1)]
    const fields = definition.inner(field)
    if (!fields || !value) return shown(value, field.type)
    const struct = one => Object.fromEntries(definition.split(fields, version)[0].map(field => [field.name, named(field, one)]))
    return Array.isArray(value) ? value.map(struct) : struct(value)
  }
  const known = tagged.filter(field => named(field, object) !== null)
  return Object.fromEntries([...pairs.map(pair => [pair.field.name, one(pair)]), ...known.map(field => [field.name, named(field, object)])])
}

const given = (value, type, library) => {
  if (value === null) return null
  if (typeof value === 'object') {
    if (type === 'string') throw new Say('unsupported', 'text in JavaScript is always Unicode')
    return Buffer.from(value.hex, 'hex')
  }
  return type === 'int64' ? BigInt(value) : type === 'float64' ? Number(value) : library.uuid && type === 'uuid' ? library.uuid(value) : value
}

const isNullable = (field, version) => field.type.startsWith('[]') && within(field.nullableVersions, version)

const fromJson = ({ pairs, tagged, version }, json, depth, library) => {
  const object = depth ? {} : library.empty()
  const rest = { ...json }
  for (const { path, constant, field, inner, element: within } of pairs) {
    const value = rest[field.name]
    delete rest[field.name]
    if (!path) {
      if (String(constant) !== String(value)) throw new Say('gap', `the library always writes ${constant} for ${field.name}`)
      continue
    }
    // Each path begins with that of the array around it.
    const steps = path.slice(depth)
    const last = steps.pop()
    if (last === undefined) return given(value, field.type, library)
    const place = steps.reduce((within, name) => (within[name] ??= {}), object)
    const isList = field.type.startsWith('[]') && value !== null
    const isNull = value === null && isNullable(field, version)
    const scalar = one => within.slice(path.length + 1).reduceRight((value, name) => ({ [name]: value }), given(one, field.type.slice(2), library))
    const element = one => (inner ? fromJson(inner, one, path.length + 1, library) : scalar(one))
    place[last] = isList ? value.map(element) : isNull ? library.nullArray : given(value, field.type, library)
  }
  const isDefault = ({ name, default: due = '' }) => ['null', '', '0', 'false', String(due)].includes(String(rest[name] ?? ''))
  for (const field of tagged) {
    if (!isDefault(field)) throw new Say('unsupported', `the library has no ${field.name}`)
    delete rest[field.name]
  }
  if (rest._tags?.length || Object.keys(rest).some(name => name !== '_tags')) {
    throw new Say('unsupported', `the library has no field for ${Object.keys(rest)}`)
  }
  return object
}

// Everything that a library throws reaches its user as a rejected promise.
const call = async library => {
  try {
    return await library()
  } catch (error) {
    if (error instanceof Say) throw error
    throw new Say('error', `${error?.name}: ${error?.message}`.slice(0, 1000))
  }
}

// `library.apis` maps `key/version` to { request, answer }: `request(data)` returns a writer, and `answer(buffer)` an
// object. `Writer` and `Reader` are the library's classes. `empty()` creates the data of a request, `nullArray`
// represents null in it, and `bytes(writer)` returns the written bytes. A library may override `writes`. `read(api,
// buffer)` returns { answer, left, tags }, where `tags` says whether there were tagged fields. `payloads` maps the name
// of a payload to { supports, decode(buffer), encode(value, unusual) }.
export const run = async library => {
  const folder = process.argv[2]
  const definitions = new Map()
  for (const file of readdirSync(folder).filter(file => file.endsWith('.json'))) {
    const definition = new Definition(join(folder, file))
    const versions = Array.from({ length: 64 }, (_, version) => version).filter(version => library.apis.has(`${definition.apiKey}/${version}`))
    if (versions.length) definitions.set(definition.name, Object.assign(definition, { versions }))
  }

  const perform = async ({ op, message, version, part = 'body', bytes, value, unusual }) => {
    const payload = library.payloads?.[message]
    if (payload?.supports[op] && op === 'decode') return { value: await call(() => payload.decode(Buffer.from(bytes, 'hex'))) }
    if (payload?.supports[op]) return { bytes: (await call(() => payload.encode(value, unusual))).toString('hex') }
    const definition = definitions.get(message)
    const isRequest = definition?.type === 'request'
    if (!definition?.versions.includes(version) || op !== (isRequest ? 'encode' : 'decode')) {
      throw new Say('unsupported', `no ${op} of ${message} version ${version}`)
    }
    if (part !== 'body') throw new Say('unsupported', 'the library does not expose headers and frames')
    const api = library.apis.get(`${definition.apiKey}/${version}`)
    const plan = (definition.plans ??= {})
    plan[version] ??= pair(definition, definition.fields, version, isRequest
      ? await (library.writes ?? writes)(library.Writer, () => api.request(mark([])), definition, version)
      : await reads(library.Reader, () => api.answer(Buffer.alloc(0))))
    if (isRequest) {
      const data = fromJson(plan[version], value, 0, library)
      return { bytes: (await call(async () => library.bytes(await api.request(data)))).toString('hex') }
    }
    const { answer, left, tags } = await call(() => library.read(api, Buffer.from(bytes, 'hex')))
    if (tags && definition.isTagged(version)) throw new Say('gap', 'this adapter does not support tagged fields')
    return { value: toJson(definition, plan[version], answer), left }
  }

  const range = ({ type, versions }) => ({ [type === 'request' ? 'encode' : 'decode']: `${versions[0]}-${versions.at(-1)}` })
  const supports = Object.fromEntries([...definitions].map(([name, definition]) => [name, range(definition)]))
  for (const [name, payload] of Object.entries(library.payloads ?? {})) supports[name] = payload.supports
  await serve(library, supports, perform)
}

// Replies to each line by calling `perform` with the request.
export const serve = async ({ peer, version, language = 'javascript' }, supports, perform) => {
  for await (const line of createInterface({ input: process.stdin })) {
    const asked = JSON.parse(line)
    if (asked.op === 'stop') return
    let said
    if (asked.op === 'start') {
      said = { protocol: 1, peer, version, language, supports, operations: {} }
    } else {
      said = await perform(asked).catch(error => (error instanceof Say
        ? { [error.word]: error.message }
        : { gap: `this adapter failed: ${error.message}` }))
      said.id = asked.id
    }
    process.stdout.write(`${JSON.stringify(said)}\n`)
  }
}
