// Shows the faults of @platformatic/kafka without the suite. The arguments are the folder of the library and the name
// of a fault.
import { join } from 'node:path'

const [, , library, fault] = process.argv
const load = file => import(join(library, 'dist', file))
const { Reader } = await load('protocol/reader.js')
const alterConfigs = await load('apis/admin/alter-configs-v2.js')
const answer = hex => alterConfigs.parseResponse(0, 33, 2, Reader.from(Buffer.from(hex, 'hex')))

const { createRecordsBatch, readRecord, readRecordsBatch } = await load('protocol/records.js')

const faults = {
  // Two records, 2^31 ms apart, as the library reads its own bytes.
  delta: () => String(readRecordsBatch(Reader.from(createRecordsBatch([{ timestamp: 1n }, { timestamp: 2n ** 31n + 1n }]).buffer)).records[1].timestampDelta),
  // A record with one header, "h", whose value claims 2^31 - 1 bytes and has one.
  header: () => readRecord(Reader.from(Buffer.from('1e000000010276020268feffffff0f78', 'hex'))).headers[0][1],
  // One topic without a name, and none of its configs.
  null: () => alterConfigs.createRequest([{ resourceType: 2, resourceName: null, configs: [] }], false).buffer.toString('hex'),
  // One topic, "t", with the error 300.
  code: () => answer('00000000' + '02' + '012c' + '00' + '02' + '0274' + '00' + '00'),
  // The count of topics says 2^31 - 1, and no topic follows.
  count: () => answer('00000000' + '8080808008' + '00'),
  // No topics, and the tagged field 99 that claims five bytes but has two.
  tag: () => answer('00000000' + '01' + '01' + '63' + '05' + '6162'),
}

console.log(fault, JSON.stringify(faults[fault]()))
