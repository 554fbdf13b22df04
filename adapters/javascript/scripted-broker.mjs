// Parts of a scripted broker, for the proofs about JavaScript clients.

import { once } from 'node:events'
import { createServer } from 'node:net'

export const int8 = number => Buffer.from([number & 255])
export const int16 = number => Buffer.concat([int8(number >> 8), int8(number)])
export const int32 = number => Buffer.concat([int16(number >> 16), int16(number)])
export const int64 = number => Buffer.concat([int32(number >> 31), int32(number)])
export const text = value => Buffer.concat([int16(value.length), Buffer.from(value)])
export const array = elements => Buffer.concat([int32(elements.length), ...elements.flat()])

// Starts nodes that are numbered from 0, and returns their ports. `answers` has a function for each API key. It gets the node
// and the request, and returns the parts of the response after its correlation id.
export const startNodes = (count, answers) => Promise.all(Array.from({ length: count }, async (_, node) => {
  const server = createServer(async client => {
    let buffered = Buffer.alloc(0)
    for await (const data of client) {
      buffered = Buffer.concat([buffered, data])
      while (buffered.length >= 4 && buffered.length >= 4 + buffered.readInt32BE()) {
        const request = buffered.subarray(4, 4 + buffered.readInt32BE())
        buffered = buffered.subarray(4 + request.length)
        const answer = Buffer.concat([request.subarray(4, 8), ...(await answers[request.readInt16BE()](node, request))])
        client.write(Buffer.concat([int32(answer.length), answer]))
      }
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server.address().port
}))
