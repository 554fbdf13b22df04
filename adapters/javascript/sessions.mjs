// Shared by the JavaScript adapters that have sessions: producers and consumers that live across requests. A session is an
// object with a function for each operation of docs/session-protocol.md. It gets the request, and the session that its `consumer` names.

import { setImmediate as nextTurn } from 'node:timers/promises'

import { toNumber, toText } from './records.mjs'

const mostRecords = 500
const operationsWithValue = ['flush', 'poll', 'committed', 'end_offset']

export const logins = ['plain', 'scram-sha-256', 'scram-sha-512']

// Removes the settings that `open` does not have, so that the library's defaults apply.
export const given = settings => Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined))

// The library's wait of a fetch in milliseconds, or less if the request would time out.
export const fetchWait = ({ request_timeout_ms: limit = Infinity }, usual) => Math.min(usual, Math.floor(limit / 2))

export const placeOf = ({ Topic, Partition }) => `${Topic} ${Partition}`

export const received = (Topic, Partition, { offset, key, value }) =>
  ({ Topic, Partition, Offset: toNumber(offset), Key: toText(key), Value: toText(value) })

// Groups elements that have a `Topic`: pairs of a topic and its elements.
export const byTopic = all => [...new Set(all.map(one => one.Topic))].map(topic => [topic, all.filter(one => one.Topic === topic)])

// The open sessions of an adapter. `producer` and `consumer` open one, and `failure(error, op)` converts an error to a reply.
export class Sessions {
  #open = new Map()

  constructor({ features, producer, consumer, failure }) {
    Object.assign(this, { features, kinds: { producer, consumer }, failure })
  }

  // Whether the request is for a session.
  takes({ op, client }) {
    return op === 'open' || this.#open.has(client)
  }

  async perform(asked) {
    const { op, client: name, kind } = asked
    try {
      if (op === 'open') {
        // `close` also follows an `open` that fails.
        this.#open.set(name, { close: () => {} })
        this.#open.set(name, await this.kinds[kind](asked))
        return { value: {} }
      }
      const session = this.#open.get(name)
      if (!Object.hasOwn(session, op)) return { unsupported: `the session has no operation ${op}` }
      if (op === 'close') this.#open.delete(name)
      const value = await session[op](asked, this.#open.get(asked.consumer))
      return { value: operationsWithValue.includes(op) ? value : {} }
    } catch (error) {
      return this.failure(error, op)
    }
  }
}

// What `flush` says about the records of one call. `written` has the `Topic`, the `Partition` and the first `Offset` of each
// batch that succeeded, and `failed` is the call's error, if any.
const receipts = (records, written, failed) => {
  const partitionOf = ({ Topic, Partition }) => {
    const batches = written.filter(one => one.Topic === Topic)
    return Partition ?? (batches.length === 1 && !failed ? batches[0].Partition : undefined)
  }
  const placed = records.map(record => ({ Topic: record.Topic, Partition: partitionOf(record) }))
  // A record in an unknown partition may lie between any two others.
  const canCount = placed.every(one => one.Partition !== undefined)
  const next = new Map(written.map(one => [placeOf(one), one.Offset]))
  return placed.map(one => {
    const Offset = next.get(placeOf(one))
    if (Offset === undefined && failed) return failed
    if (!canCount || !(Offset >= 0)) return { Partition: one.Partition }
    next.set(placeOf(one), Offset + 1)
    return { Partition: one.Partition, Offset }
  })
}

// The session of a producer that can only send and wait. `write(target, records)` sends with the producer or a transaction, and
// returns the batches for `receipts`. `writtenDespite(error)` returns those of a call that failed. `start` begins a transaction.
export const producerSession = async ({ asked, producer, write, writtenDespite = () => [], start, sendOffsets, close, failure }) => {
  let transaction
  let isClosed = false
  let worker = Promise.resolve()
  let sent = []
  // The libraries initialize transactions when the first one begins, which sends nothing else.
  let first
  try {
    if (asked.transactional_id !== undefined) first = await start()
  } catch (error) {
    close().catch(() => {})
    throw error
  }
  const attempt = async (target, records) => {
    try {
      return isClosed ? [] : receipts(records, await write(target, records))
    } catch (error) {
      return receipts(records, writtenDespite(error), failure(error))
    }
  }
  const current = () => {
    if (!transaction) throw new Error('no transaction has begun')
    return transaction
  }
  return {
    send: ({ records }) => {
      const target = transaction ?? producer
      worker = worker.then(() => attempt(target, records))
      sent.push(worker)
    },
    flush: async () => {
      const calls = sent
      sent = []
      return { Sent: (await Promise.all(calls)).flat() }
    },
    begin: async () => {
      transaction = first ?? (await start())
      first = undefined
    },
    commit_transaction: () => current().commit(),
    abort_transaction: () => current().abort(),
    send_offsets: (offsets, member) => sendOffsets(current(), offsets, member),
    close: () => {
      isClosed = true
      return close()
    },
  }
}

// Holds what a consumer pushes, in order, until a poll takes it.
export class Inbox {
  // Each element has a `rebalance`, or `records` with the `sources` that the library gave for them and their callbacks.
  #held = []
  #errors = []
  // The error with which the library has stopped consuming.
  #end
  #owned = []
  #wake = () => {}
  // For each partition, the last record that a poll has returned since the last commit, and its source.
  #uncommitted = new Map()

  // Resolves when polls have taken all the records, or when they are dropped. `taken` gets the last source that a poll takes.
  hold(records, sources, taken = () => {}) {
    return new Promise(done => {
      this.#held.push({ records: [...records], sources: [...sources], taken, done })
      this.#wake()
    })
  }

  // Drops the held records of a partition, or of all.
  drop(partition) {
    const isDropped = ({ records }) => records && (!partition || placeOf(records[0]) === placeOf(partition))
    for (const one of this.#held.filter(isDropped)) one.done()
    this.#held = this.#held.filter(one => !isDropped(one))
  }

  fail(failed) {
    this.#errors.push(failed)
    this.#wake()
  }

  // Once the held records and errors are taken, each poll fails with this error of the library.
  end(error) {
    this.#end = error
  }

  // The libraries tell a member's whole assignment, which replaces the one before.
  assigned(partitions) {
    this.gaveUp('revoked')
    this.#owned = partitions
    this.#held.push({ rebalance: { assigned: partitions } })
  }

  gaveUp(change) {
    if (this.#owned.length) this.#held.push({ rebalance: { [change]: this.#owned } })
    this.#owned = []
  }

  async poll(limit) {
    if (!this.#errors.length && !this.#held.some(one => one.records)) {
      let timer
      await new Promise(resolve => {
        this.#wake = resolve
        timer = setTimeout(resolve, limit)
      })
      clearTimeout(timer)
    }
    const Records = []
    const Rebalances = []
    // A rebalance that came after some records waits for the next poll.
    while (this.#held.length && Records.length < mostRecords && !(this.#held[0].rebalance && Records.length)) {
      if (this.#held[0].rebalance) {
        Rebalances.push(this.#takeRebalance())
      } else {
        Records.push(...this.#takeRecords(mostRecords - Records.length))
        // The library may have the next records ready.
        await nextTurn()
      }
    }
    const Errors = this.#errors.splice(0)
    if (this.#end && !Records.length && !Rebalances.length && !Errors.length) throw this.#end
    return { Records, ...(Rebalances.length && { Rebalances }), ...(Errors.length && { Errors }) }
  }

  #takeRebalance() {
    const { rebalance } = this.#held.shift()
    for (const one of rebalance.revoked ?? rebalance.lost ?? []) this.#uncommitted.delete(placeOf(one))
    return rebalance
  }

  #takeRecords(most) {
    const batch = this.#held[0]
    const records = batch.records.splice(0, most)
    const source = batch.sources.splice(0, most).at(-1)
    this.#uncommitted.set(placeOf(records[0]), { ...records.at(-1), source })
    batch.taken(source)
    if (!batch.records.length) this.#held.shift().done()
    return records
  }

  // Calls `commit` with the last record of each partition that has uncommitted ones.
  async commit(commit) {
    if (this.#uncommitted.size) await commit([...this.#uncommitted.values()])
    this.#uncommitted.clear()
  }
}
