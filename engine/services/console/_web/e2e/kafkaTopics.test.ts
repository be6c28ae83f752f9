import assert from 'node:assert/strict'
import { test, testAlsoDegraded } from './harness'
import { commit, createReadings, createTopic, firstMs, localTime, rowsStartWith } from './kafka'

testAlsoDegraded('topics: create, configure, extend and delete', async (t) => {
  const name = t.unique('orders')
  t.allow(400, 404)
  await t.open('/topics')
  await t.button('Create topic').click()
  await t.field('Name').fill('no spaces')
  await t.button('Create').click()
  await t.page.locator('dialog [role=alert]').waitFor()
  await t.field('Name').fill(` ${name} `)
  await t.field('Partitions').fill('2')
  await t.field('Replication factor').fill('1')
  await t.field('Retention').selectOption('1 day')
  await t.field('Other settings').fill('retention.bytes = 5000000')
  await t.check('topic-create')
  await t.submit('Create')
  await t.see('No records yet')

  const tab = (label: string) => t.page.locator('.tabs').getByText(label).click()
  await tab('Settings')
  await t.field('Filter settings').fill('retention')
  await t.row(/^retention\.bytes.*5000000/).waitFor()
  await t.row(/^retention\.ms.*86400000/).waitFor()
  await t.button('Edit retention.ms').click()
  await t.field('Value').fill('7200000')
  await t.submit('Save')
  await t.row(/^retention\.ms.*7200000/).waitFor()
  await t.check('topic-settings')

  await tab('Partitions')
  await t.choose('Topic actions', 'Add partitions')
  await t.field('New total').fill('3')
  await t.submit('Add partitions')
  await t.link('Partition 2').waitFor()
  await t.choose('Topic actions', 'Change replication factor')
  await t.field('Replication factor').fill('2')
  await t.button('Preview').click()
  await rowsStartWith(t, 'Planned replicas', /^0 \d \d, \d$/)
  assert.equal((await t.api('GET', `/topics/${name}`)).replication_factor, 1)
  await t.submit('Change replicas')
  await rowsStartWith(t, 'Partitions', /^Partition 0 (Node \d ){3}0 0 0/, /^Partition 1 (Node \d ){3}0 0 0/)

  await t.choose('Topic actions', 'Delete topic')
  assert.ok(await t.button('Delete topic').isDisabled())
  await t.field(`Type ${name} to confirm`).fill(name)
  await t.submit('Delete topic')
  await t.button('Create topic').waitFor()
  await t.open(`/topics/${name}`)
  await t.see(`topic ${name} does not exist`)
})

testAlsoDegraded('topics: list, sort, trim, and see the readers', async (t) => {
  const [small, large, group] = [t.unique('plant.alarms'), t.unique('plant.boilers'), t.unique('historian')]
  await createReadings(t, small, 3)
  await createReadings(t, large, 60, 2)
  await commit(t, group, large, 25)
  await t.open('/topics')
  await t.link(small).waitFor()
  await t.check('topics')
  await t.field('Filter topics').fill('PLANT.')
  await t.button('Records (estimate)').click()
  await t.until('the URL has the filter', async () => t.page.url().includes('PLANT'))
  await t.page.reload()
  await rowsStartWith(t, 'Topics', /^plant\.boilers.* 60 /)

  await t.link(large).click()
  await t.link('Groups').click()
  await rowsStartWith(t, 'Consumer groups', new RegExp(`^${group} .* 10$`))

  await t.link('Records').click()
  await t.choose('Topic actions', 'Delete old records')
  await t.field('Time').fill(localTime(firstMs + 10_000))
  await t.button('Preview').click()
  await t.see('This deletes 10 records')
  await t.field('Delete').selectOption('offset') // discards the preview
  await t.field('Offset').fill('20')
  await t.page.keyboard.press('Enter')
  await t.see('This deletes 40 records')
  await t.field('Offset').press('Enter') // does not apply it
  await t.check('topic-trim')
  await t.submit('Delete records')
  await t.see(/^20 records$/)
})

test('topics: the rights of the user apply', async (t) => {
  await createTopic(t, 'private')
  t.allow(403)
  await t.open('/topics/private', { user: 'viewer' })
  await t.see('Access denied')
})

test('topics: a live tail continues while a leader is killed, and offline partitions are left out', async (t) => {
  t.allow(503)
  await createReadings(t, 'failover', 3, 3)
  await t.api('POST', '/topics', { name: 'fragile', partition_count: 3, replication_factor: 1 })
  const send = (topic: string, partition: number, text: string) =>
    t.until('the record is produced', () => t.api('POST', `/topics/${topic}/value?partition=${partition}`, JSON.stringify(text)))
  const leaders = async (topic: string) => (await t.api('GET', `/topics/${topic}`)).partitions.map((p: { leader?: number }) => p.leader)
  const fragile: number[] = await leaders('fragile')
  const victim = (await leaders('failover')).find((node: number) => node !== 1 && fragile.includes(node))
  await send(
    'fragile',
    fragile.findIndex((node) => node !== victim),
    'survivor',
  )
  await t.open('/topics/failover/records?start=live')
  await t.see(/^3 records$/)
  await t.kill(victim)
  await t.until('the node is fenced', () => t.isFenced(victim))
  for (const partition of [0, 1, 2]) await send('failover', partition, `after ${partition}`)
  for (const partition of [0, 1, 2]) await t.see(`after ${partition}`)
  await t.link('Partitions').click()
  await t.see(`Node ${victim}: offline`)
  await t.check('topic-partitions')
  await t.open('/topics/fragile')
  await t.see('This view leaves out')
  await t.see('survivor')
  await t.link('Logs').click()
  await t.see(/^1 line$/)
  await t.field('Follow').check()
  await t.see(/^Live$/)
  await t.open('/topics')
  await t.see(/^Records \(estimate\)\s*–$/) // not the sum of the other topics
  await t.until('the topic is deleted', () => t.api('DELETE', '/topics/fragile').then(() => true))
})
