// Shared by the adapters of JavaScript clients: record batches in the suite's JSON.

import { Say } from './adapter.mjs'

export const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

// Whatever a library returns in place of bytes is shown as its text.
export const shown = bytes => {
  if (bytes === null || bytes === undefined) return null
  return { hex: Buffer.from(bytes instanceof Uint8Array ? bytes : String(bytes)).toString('hex') }
}

export const given = json => (json === null ? null : Buffer.from(json.hex, 'hex'))

// Replies `unsupported` if a batch has an unusual field other than these.
export const takes = (unusual, ...taken) => {
  const other = unusual.find(name => !taken.includes(name))
  if (other) throw new Say('unsupported', `the encoder cannot be given ${other}`)
}

// Joins what `write` returns for each batch.
export const joined = async ({ Batches }, write) => Buffer.concat(await Promise.all(Batches.map(write)))
