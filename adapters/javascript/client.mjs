// Shared by the JavaScript adapters in the client role: speaks the adapter protocol, and keeps client objects between
// calls.

import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'

import { Say } from './adapter.mjs'

export { Say }

const identity = ({ Name, Topic, Partition, ResourceType, ResourceName }) => {
  if (Topic !== undefined) return { Topic, Partition }
  return Name === undefined ? { ResourceType, ResourceName } : { Name }
}

// Returns a result for each requested resource, in request order, followed by unrequested results.
export const inOrder = (resources, results) => {
  const rest = [...results]
  const asked = resources.map(resource => {
    const wanted = Object.entries(identity(resource))
    const at = rest.findIndex(result => wanted.every(([field, value]) => result[field] === value))
    return at < 0 ? { ...identity(resource), error: 'the client returned no result for this resource' } : rest.splice(at, 1)[0]
  })
  return [...asked, ...rest]
}

// Converts a result whose field names differ from the definition's only in the case of the first letter.
export const named = value => {
  if (Array.isArray(value)) return value.map(named)
  if (typeof value === 'bigint') return String(value)
  if (value === null || typeof value !== 'object') return value
  const fields = Object.entries(value).filter(([name]) => /^[a-z]/.test(name) && name !== 'tags')
  return Object.fromEntries(fields.map(([name, one]) => [name[0].toUpperCase() + name.slice(1), named(one)]))
}

// The login and the TLS options that a call asks for. Libraries pass the latter to `node:tls`.
export const security = ({ sasl, tls }) => ({
  login: sasl && { mechanism: sasl.mechanism, username: sasl.user, password: sasl.password },
  tls: tls && { ca: readFileSync(tls.ca) },
})

// Each entry of `operations` has the options for the handshake, and `call(client, asked)`, which returns the value. An
// operation may `connect` a different kind of client. `failure(error)` converts a library error to a reply.
// `sessions` is a `Sessions` of sessions.mjs, if there are any.
export const serve = async ({ peer, version, operations, connect, close, failure, sessions }) => {
  const clients = new Map()
  const perform = async asked => {
    if (sessions?.takes(asked)) return sessions.perform(asked)
    const { op, client: name } = asked
    if (op === 'close' && clients.has(name)) {
      for (const client of clients.get(name).values()) await close(client)
      clients.delete(name)
      return { value: {} }
    }
    if (!operations[op]) return { unsupported: `no operation ${op}` }
    if (name && !clients.has(name)) clients.set(name, new Map())
    const kept = clients.get(name)
    const open = operations[op].connect ?? connect
    // A producer keeps these settings as long as it lives.
    const kind = open === connect ? '' : JSON.stringify([op, asked.idempotent, asked.transactional_id])
    let client
    try {
      client = kept?.get(kind) ?? (await open(asked))
      if (client) kept?.set(kind, client)
      return { value: await operations[op].call(client, asked) }
    } catch (error) {
      return error instanceof Say ? { [error.word]: error.message } : failure(error)
    } finally {
      if (client && !name) await close(client)
    }
  }

  for await (const line of createInterface({ input: process.stdin })) {
    const asked = JSON.parse(line)
    if (asked.op === 'stop') break
    if (asked.op === 'start' && asked.protocol !== 1) {
      console.error('only protocol 1 is supported')
      process.exit(2)
    }
    const declared = Object.entries(operations).map(([name, { call, connect, ...options }]) => [name, options])
    const handshake = {
      protocol: 1, peer, version, language: 'javascript', operations: Object.fromEntries(declared), sessions: sessions?.features,
    }
    console.log(JSON.stringify(asked.op === 'start' ? handshake : { id: asked.id, ...(await perform(asked)) }))
  }
  process.exit(0)
}
