// @ts-check
// kafkajs over TLS: node tls.js HOST:PORT CA-FILE USER PASSWORD, or CA-FILE CERTIFICATE-FILE. It writes a record and reads it.
'use strict'
const assert = require('node:assert/strict')
const { readFileSync } = require('node:fs')
const { Kafka, logLevel } = require('kafkajs')

const [address, ca, who, password] = process.argv.slice(2)
const pem = password ? undefined : readFileSync(who, 'utf8')
const kafka = new Kafka({
  clientId: 'conformance',
  brokers: [address],
  logLevel: logLevel.ERROR,
  ssl: { ca: [readFileSync(ca, 'utf8')], key: pem, cert: pem, rejectUnauthorized: true },
  sasl: password ? { mechanism: 'scram-sha-512', username: who, password } : undefined,
})

/** @returns {Promise<void>} */
async function main() {
  const topic = `kafkajs-${process.pid}`
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic }] })
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic, messages: [{ value: 'hello' }] })
  await producer.disconnect()
  const consumer = kafka.consumer({ groupId: topic })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  /** @type {string} */
  const value = await new Promise(done => {
    void consumer.run({ eachMessage: async ({ message }) => done(String(message.value)) })
  })
  assert.equal(value, 'hello')
  await consumer.disconnect()
  await admin.disconnect()
}

main().catch(err => {
  console.error(err)
  process.exit(1)
})
