// Shows the faults of KafkaTS without the suite. The arguments are the folder of the library and the name of a fault.
const { join } = require('node:path')

const [, , library, fault] = process.argv
const { API } = require(join(library, 'dist/api'))
const { Connection } = require(join(library, 'dist/connection'))
const { Decoder } = require(join(library, 'dist/utils/decoder'))
const { Encoder } = require(join(library, 'dist/utils/encoder'))

// Passes a response body through the client's connection.
const answer = (api, hex) => {
  const connection = new Connection({ clientId: '', connection: {}, requestTimeout: 5000 })
  connection.connected = true
  connection.write = async (_socket, request) => {
    const frame = Buffer.concat([Buffer.alloc(4), request.subarray(8, 12), Buffer.alloc(1), Buffer.from(hex, 'hex')])
    frame.writeInt32BE(frame.length - 4)
    connection.handleData(frame)
  }
  return connection.sendRequest({ ...api, request: encoder => encoder })
}

const faults = {
  // One topic without a name, and none of its configs.
  null: async () => API.ALTER_CONFIGS.request(new Encoder(), {
    resources: [{ resourceType: 2, resourceName: null, configs: [] }], validateOnly: false,
  }).value().toString('hex'),
  // One topic without an error, and a name whose length says 2^31 - 1.
  length: async () => (await answer(API.ALTER_CONFIGS, '00000000' + '02' + '0000' + '00' + '02' + '8080808008' + '00' + '00')).responses[0].resourceName,
  // No topics, and the tagged field 99 that claims five bytes but has two.
  tag: async () => (await answer(API.ALTER_CONFIGS, '00000000' + '01' + '01' + '63' + '05' + '6162')).tags[99].toString(),
  // Random responses. The input that keeps the process busy is not disclosed here.
  noise: async () => {
    // The control: a well-formed response without results is decoded in time.
    await answer(API.ALTER_CONFIGS, '00000000' + '01' + '00')
    require('node:fs').writeSync(1, 'a correct response is decoded, and noise ends with ')
    for (let seed = 1, at = 0; at < 10000; at++) {
      const noise = Array.from({ length: 40 }, () => (seed = (seed * 48271) % 2147483647) & 255)
      try { API.ALTER_CONFIGS.response(new Decoder(Buffer.from(noise))) } catch {}
    }
    return 'does no harm'
  },
  // One topic, "t", without an error, whose list of configs is null.
  list: async () => (await answer(API.CREATE_TOPICS, '00000000' + '02' + '0274' + '00'.repeat(16) + '0000' + '00' + '00000001' + '0001' + '00' + '00' + '00')).topics[0].configs,
}

faults[fault]().then(shown => console.log(fault, JSON.stringify(shown)))
