// Shows the faults of KafkaJS without the suite. The arguments are the folder of the library and the name of a fault.
const { join } = require('node:path')

const [, , library, fault] = process.argv
const { requests } = require(join(library, 'src/protocol/requests'))
const describe = requests.DescribeConfigs.protocol({ version: 0 })
const versions = requests.ApiVersions.protocol({ version: 1 })({}).response
const handshake = requests.SaslHandshake.protocol({ version: 0 })({}).response

const Decoder = require(join(library, 'src/protocol/decoder'))
const decodeMessages = require(join(library, 'src/protocol/requests/fetch/v4/decodeMessages'))
const first = async hex => (await decodeMessages(new Decoder(Buffer.from((hex.length / 2).toString(16).padStart(8, '0') + hex, 'hex'))))[0]
// The header of a batch with one record at the time 1000, after its checksum.
const header = '00000000000000000000000003e800000000000003e8ffffffffffffffffffffffffffff00000001'

const faults = {
  // A record whose value claims nine bytes, where the batch has two more.
  value: async () => (await first(`000000000000000000000039ffffffff02defbcd05${header}0e00000001127600`)).value,
  // A record with one header, whose key is "constructor".
  inherited: async () => {
    const { headers } = await first(`000000000000000000000047ffffffff02e409960f${header}2a0000000102760216636f6e7374727563746f720231`)
    return headers.constructor.map(value => typeof value)
  },
  // A gzip message of magic 1, which the broker stamped with the log append time 2000. The message inside was created at 1000.
  appended: async () => (await first('00000000000000070000003e863f19a9010900000000000007d0ffffffff00000028'
    + '1f8b08000000000000036360800371ce6d39ab18a11ce617ff8100c8602c03007a05b16123000000')).timestamp,
  // The maximum timestamp of a batch with the timestamps 9 and 10. It is 62 bytes into the request.
  maximum: async () => {
    const topicData = [{ topic: 't', partitions: [{ partition: 0, messages: [{ timestamp: 9 }, { timestamp: 10 }] }] }]
    const { request } = requests.Produce.protocol({ version: 3 })({ acks: -1, timeout: 0, topicData })
    return Number((await request.encode()).buffer.readBigInt64BE(62))
  },
  // Error 0 and one mechanism whose name claims five bytes but has two.
  cut: async () => (await handshake.decode(Buffer.from('000000000001' + '0005' + '6162', 'hex'))).enabledMechanisms,
  // Error 0, no APIs, and two of the four bytes of the throttle time.
  throttle: async () => (await versions.decode(Buffer.from('000000000000' + '0102', 'hex'))).throttleTime,
  // One topic, "t", and none of its configs.
  empty: async () => (await describe({ resources: [{ type: 2, name: 't', configNames: [] }] }).request.encode()).buffer.toString('hex'),
  // One topic without a name, and all of its configs.
  null: async () => (await describe({ resources: [{ type: 2, name: null }] }).request.encode()).buffer.toString('hex'),
}

faults[fault]().then(shown => console.log(fault, JSON.stringify(shown)))
