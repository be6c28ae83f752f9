import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SecurityStatus } from '../../api/schema'
import { enforcesAcls, inheritedLines, openServices } from './protection'

const cluster = (...listeners: [service: string, address: string, mode: string][]): SecurityStatus => ({
  findings: [],
  nodes: [
    {
      id: 1,
      state: 'online',
      acls: 'off',
      listeners: listeners.map(([service, address, mode]) => ({ service, address, authentication: mode, tls: mode, acls: mode })),
    },
  ],
})

test('only a port on the network is open', () => {
  const local = ['127.0.0.1:9092', '127.0.0.2:9092', '[::1]:9092', 'localhost:9092']
  for (const address of local) assert.deepEqual(openServices(cluster(['kafka', address, 'off'])), [])
  assert.deepEqual(openServices(cluster(['kafka', ':9092', 'required'], ['mqtt', ':1883', 'off'])), ['MQTT'])
  assert.deepEqual(openServices(cluster(['kafka', '10.0.0.1:9092', 'transition'])), ['Kafka'])
})

test('one listener with ACLs is enough', () => {
  assert.ok(enforcesAcls(cluster(['kafka', '127.0.0.1:9092', 'off'], ['mqtt', ':1883', 'required'])))
  assert.ok(!enforcesAcls(cluster(['kafka', ':9092', 'off'])))
})

test('inherited access is described by requirement, unless the policy overrides it', () => {
  const inherited = { without_login: [], without_tls: ['zookeeper', 'mqtt'], without_acls: ['kafka'], confirmed: false }
  const withoutTls = 'Other machines can use ZooKeeper and MQTT without TLS.'
  assert.deepEqual(inheritedLines({ ...cluster(), inherited }), [withoutTls, 'Other machines can use Kafka without ACLs.'])
  const policy = { authentication: 'required', tls: 'off', acls: 'required' } as const
  assert.deepEqual(inheritedLines({ ...cluster(), inherited, policy }), [withoutTls])
})
