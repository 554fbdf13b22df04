// What the two JavaScript applications share.

import { setTimeout as sleep } from 'node:timers/promises'

export const { WORK, NAME, SERVERS, REQUEST_MS, METADATA_MS, RECORDS } = process.env
export const isTransactional = ['commit', 'abort', 'offsets'].includes(WORK)
export const times = { ...(REQUEST_MS && { requestTimeout: Number(REQUEST_MS) }), ...(METADATA_MS && { metadataMaxAge: Number(METADATA_MS) }) }

// A library that has stopped its work must not end the process, or its stall would pass for an exit.
setInterval(() => {}, 60_000)

const causes = error => [error.message, ...(error.errors ?? []).flatMap(causes)]
export const report = (call, error) => console.log('error', call, ...new Set(causes(error)))

export const tries = async (call, action) => {
  try {
    await action()
    return true
  } catch (error) {
    report(call, error)
    return false
  }
}

// Repeats a call while the library marks its error as one to retry.
export const insist = async action => {
  for (;;) {
    try {
      return await action()
    } catch (error) {
      if (!error.retriable && !error.canRetry) throw error
      report('poll', error)
      await sleep(200)
    }
  }
}

// `begin` returns a transaction, or the producer if the work has none. `send` gets that and the messages.
export const rounds = async (begin, send) => {
  const offsets = { consumerGroupId: NAME, topics: [{ topic: NAME, partitions: [{ partition: 0, offset: '1' }] }] }
  let target
  for (let round = 0; await tries('begin', async () => (target = await begin())); round++) {
    const value = Buffer.from(`round${round}`)
    const messages = Array.from({ length: Number(RECORDS) }, (_, number) => ({ topic: NAME, partition: number % 2, value }))
    const isFine = (!messages.length || await tries('send', () => send(target, messages))) &&
      (WORK !== 'offsets' || await tries('send_offsets', () => insist(() => target.sendOffsets(offsets))))
    const hasEnded = !isTransactional || isFine && !(WORK === 'abort' && round % 2) && await tries('commit_transaction', () => target.commit())
    if (!hasEnded && !await tries('abort_transaction', () => target.abort())) return
    console.log('round')
    await sleep(300)
  }
}
