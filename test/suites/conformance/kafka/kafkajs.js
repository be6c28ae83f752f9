// @ts-check
// What kafkajs users do, one case a run: node kafkajs.js ADDRESS CASE. It ends with status 0 where the broker was right.
'use strict'
const assert = require('node:assert/strict')
const { Kafka, CompressionTypes, logLevel } = require('kafkajs')

const [address, name] = process.argv.slice(2)
const kafka = new Kafka({ clientId: 'conformance', brokers: [address], logLevel: logLevel.ERROR })
const admin = kafka.admin()
const codecs = { none: CompressionTypes.None, gzip: CompressionTypes.GZIP }
const long = Date.UTC(2020, 0, 1)

/** @param {string} topic @param {Record<string, string>} settings */
const create = (topic, settings = {}) =>
  admin.createTopics({ topics: [{ topic, numPartitions: 1, configEntries: Object.entries(settings).map(([name, value]) => ({ name, value })) }] })

/** @param {string} topic @returns {Promise<number>} where the log begins */
const start = async topic => Number((await admin.fetchTopicOffsets(topic))[0].low)

/** Waits until retention has looked at everything once more: an expired record goes when it does. @param {string} topic */
const retentionHasRun = async topic => {
  await create(topic, { 'retention.ms': '1' })
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic, messages: [{ value: 'old', timestamp: String(long) }] })
  await producer.disconnect()
  while ((await start(topic)) === 0) await new Promise(done => setTimeout(done, 100))
}

/** @type {Record<string, () => Promise<void>>} */
const cases = {
  // A topic takes its first record as soon as it was created, without a retry.
  'first-records': async () => {
    const producer = kafka.producer({ retry: { retries: 0 } })
    await producer.connect()
    for (let i = 0; i < 40; i++) {
      await create(`first-${i}`)
      await producer.send({ topic: `first-${i}`, acks: i % 2 ? -1 : 1, messages: [{ value: 'v' }] })
    }
    await producer.disconnect()
  },

  // kafkajs writes the greatest of the times that it was given into the header, though other records have the present. They are found by their
  // own time, and stay.
  timestamps: async () => {
    const producer = kafka.producer()
    await producer.connect()
    const before = Date.now()
    for (const [codec, compression] of Object.entries(codecs)) {
      await create(`fresh-${codec}`)
      await producer.send({ topic: `fresh-${codec}`, compression, messages: [{ value: 'a', timestamp: String(long) }, { value: 'b' }, { value: 'c' }] })
    }
    await producer.disconnect()
    await retentionHasRun('went-1')
    await retentionHasRun('went-2')
    for (const codec of Object.keys(codecs)) {
      assert.equal(await start(`fresh-${codec}`), 0, `${codec}: fresh records were deleted`)
      const [found] = await admin.fetchTopicOffsetsByTimestamp(`fresh-${codec}`, before)
      assert.equal(found.offset, '1', `${codec}: the first fresh record is not found by its time`)
    }
  },

  // A compacted topic refuses records without a key, compressed or not.
  keys: async () => {
    await create('compacted', { 'cleanup.policy': 'compact' })
    const producer = kafka.producer({ retry: { retries: 0 } })
    await producer.connect()
    for (const compression of Object.values(codecs)) {
      await assert.rejects(producer.send({ topic: 'compacted', compression, messages: [{ value: 'v' }] }), /validation|INVALID_RECORD|87/i)
      await producer.send({ topic: 'compacted', compression, messages: [{ key: 'k', value: 'v' }] })
    }
    await producer.disconnect()
  },

  // Readers see what was committed, and nothing of what was aborted.
  transactions: async () => {
    await create('committed')
    const producer = kafka.producer({ transactionalId: 't', maxInFlightRequests: 1, idempotent: true })
    await producer.connect()
    for (const value of ['a', 'aborted', 'b']) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'committed', messages: [{ value }] })
      await transaction.sendOffsets({ consumerGroupId: 'g', topics: [{ topic: 'committed', partitions: [{ partition: 0, offset: value === 'aborted' ? '99' : '7' }] }] })
      await (value === 'aborted' ? transaction.abort() : transaction.commit())
    }
    await producer.disconnect()
    const [offsets] = await admin.fetchOffsets({ groupId: 'g', topics: ['committed'] })
    assert.equal(offsets.partitions[0].offset, '7')
    const consumer = kafka.consumer({ groupId: 'readers' })
    await consumer.connect()
    await consumer.subscribe({ topic: 'committed', fromBeginning: true })
    /** @type {string[]} */
    const seen = []
    await new Promise((done, fail) => {
      consumer.run({ eachMessage: async ({ message }) => { if (seen.push(String(message.value)) === 2) done(undefined) } }).catch(fail)
    })
    assert.deepEqual(seen, ['a', 'b'])
    await consumer.disconnect()
  },
}

const main = async () => {
  await admin.connect()
  await cases[name]()
  await admin.disconnect()
}
main().catch(err => {
  console.error(err)
  process.exit(1)
})
