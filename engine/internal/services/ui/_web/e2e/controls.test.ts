// The controls that an owner of the image uses in place of commands.
import assert from 'node:assert/strict'
import type { ApplianceNetwork, KafkaACL, MQTTACL } from '../src/api/schema'
import { test } from './harness'
import { asImage, standIn } from './image'

test('controls: a new address is confirmed on any page', async (t) => {
  const status = await asImage(t)
  const eth0 = { name: 'eth0', dhcp: true }
  const network: ApplianceNetwork = {
    interfaces: [{ ...eth0, mac: '52:54:00:12:34:56', current_addresses: ['192.0.2.10/24'], current_gateways: ['192.0.2.1'] }],
  }
  let sent: unknown
  await standIn(t, '/appliance/network', (method, body) => {
    if (method === 'GET') return network
    sent = body
    status.settings_rollback_seconds = 300
  })
  await standIn(t, '/appliance/settings/confirmation', () => {
    status.settings_rollback_seconds = undefined
  })
  await t.open('/machine/network')
  await t.field('Use DHCP').uncheck()
  assert.equal(await t.field('Static address').inputValue(), '192.0.2.10/24')
  await t.field('Static address').fill('192.0.2.20/24')
  await t.field('Time servers').fill('a.example, b.example')
  await t.button('Apply').click()
  await t.see(/192\.0\.2\.20:\d+\/ui\//)
  await t.submit('Apply and restart')
  assert.deepEqual(sent, {
    time_servers: ['a.example', 'b.example'],
    interfaces: [{ ...eth0, dhcp: false, addresses: ['192.0.2.20/24'], gateways: ['192.0.2.1'], name_servers: [] }],
  })
  await t.see('rolled back in')
  await t.check('machine-network')
  await t.link('Topics').click()
  await t.button('Keep settings').click()
  await t.gone('rolled back in')
  await t.page.unrouteAll({ behavior: 'ignoreErrors' })
})

test('controls: a new user gets its topics, also after a typing error', async (t) => {
  t.allow(400)
  await t.open('/users')
  await t.button('Create user').click()
  await t.field('Name').fill('press-7')
  for (const label of ['Password', 'Repeat the password']) await t.field(label).fill('a long password')
  await t.field('MQTT topics to publish to').fill('plant/#/x')
  await t.field('Kafka topics to consume').fill('orders, plans.*')
  await t.field('Consumer groups').fill('presses')
  await t.check('user-topics')
  await t.button('Create').click()
  await t.see('The user was created')
  await t.field('MQTT topics to publish to').fill('plant/{user}/#')
  await t.submit('Create')
  const mqtt: MQTTACL[] = (await t.api('GET', '/mqtt/acls')).acls.filter((a: MQTTACL) => a.user === 'press-7')
  const kafka: KafkaACL[] = (await t.api('GET', '/acls')).items.filter((a: KafkaACL) => a.principal === 'User:press-7')
  assert.deepEqual(
    mqtt.map((a) => `${a.operation} ${a.filter}`),
    ['write plant/{user}/#'],
  )
  assert.deepEqual(kafka.map((a) => `${a.operation} ${a.resource_type} ${a.pattern} ${a.resource_name}`).sort(), [
    'read group literal presses',
    'read topic literal orders',
    'read topic prefixed plans.',
  ])
  for (const acl of mqtt) await t.api('DELETE', `/mqtt/acls?${new URLSearchParams(acl)}`)
  for (const acl of kafka) await t.api('DELETE', `/acls?${new URLSearchParams(acl)}`)
  await t.api('DELETE', '/users/press-7')
})

test('controls: partitions without a leader are recovered', async (t) => {
  await t.api('POST', '/topics', { name: 'single', partition_count: 6, replication_factor: 1 })
  await t.kill(3)
  await t.until('node 3 is fenced', () => t.isFenced(3))
  await assert.rejects(t.api('POST', '/leaderless-partitions/recovery', { accept_loss: false }), /400/)
  assert.deepEqual(await t.api('POST', '/leaderless-partitions/recovery', { accept_loss: true, topics: ['single'] }), { partitions: [] })
  await t.open('/topics')
  await t.button('Recover partitions').click()
  await t.field('Type recover to confirm').fill('recover')
  assert.ok(await t.button('Recover').isDisabled())
  await t.field('Recreate partitions without an online replica as empty').check()
  await t.check('topics-recover')
  await t.submit('Recover')
  await t.gone(/ha(s|ve) no leader/)
  assert.equal((await t.api('GET', '/topics/single')).offline_partitions, 0)
  await t.api('DELETE', '/topics/single')
})
