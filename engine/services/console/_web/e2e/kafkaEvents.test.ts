import assert from 'node:assert/strict'
import { test } from './harness'
import { createReadings, firstMs, localTime, produce, rowsStartWith } from './kafka'

test('events: a key, its history and an earlier time', async (t) => {
  const topic = t.unique('devices')
  await createReadings(t, topic, 120)
  await produce(t, topic, [{ key: { text: '<b>a&b+' }, value: { text: 'markup' } }])
  t.allow(404, 409)
  await t.open(`/topics/${topic}/key`)
  const key = t.page.getByRole('textbox', { name: 'Key' }) // an open record has a part of that name
  await t.see('Enter a key')
  await key.fill('pump')
  await t.see('This topic has no key index')

  await t.api('PATCH', `/topics/${topic}/settings`, { set: { 'cairn.key.index': 'true' } })
  await t.until('the index is built', () => t.api('GET', `/topics/${topic}/key?key=pump`))
  await key.fill('boiler')
  await rowsStartWith(t, 'Records', / 118 boiler /)
  await t.check('topic-key')
  await t.field('History').check()
  await rowsStartWith(t, 'Records', / 118 boiler /, / 116 boiler /)
  await t.button('Older').click()
  await rowsStartWith(t, 'Records', / 18 boiler /)
  await t.field('As of').fill(localTime(firstMs + 41_000))
  await rowsStartWith(t, 'Records', / 40 boiler /, / 38 boiler /)
  await t.field('As of').fill(localTime(firstMs - 1000))
  await t.see('The key had no record at that time')

  await t.field('As of').fill('')
  await t.field('History').uncheck()
  await key.fill('<b>a&b+')
  await rowsStartWith(t, 'Records', / 120 <b>a&b\+ markup /)
  await key.fill('nobody')
  await t.see('The key has no record')
})

test('events: the audit state and its checkpoints', async (t) => {
  const topic = t.unique('receipts')
  await createReadings(t, topic, 30, 2)
  await t.open(`/topics/${topic}/audit`)
  await t.see('This topic is not audited')
  await t.api('PATCH', `/topics/${topic}/settings`, { set: { 'cairn.audit': 'true' } })
  await rowsStartWith(t, 'Checkpoints', /^0 15 0 15 .* Continuous$/, /^1 15 0 15 /)

  await produce(t, topic, [{ partition: 1, value: { text: 'new' } }])
  const file = await t.download(() => t.button('Download checkpoints').click())
  assert.match(file, new RegExp(`^cairn/${topic}/0/.*\n15\n[^]*\n— cairn-audit .*\ncairn/${topic}/1/.*\n16\n`))
  await t.see(/--key cairn-audit\+/)
  await t.check('topic-audit')
  await t.button('Start new origins').click()
  await t.submit('Start new origins')
  await t.see(/^Restored$/)

  await t.api('POST', `/topics/${topic}/trim`, { partitions: [0], before_offset: 5 })
  await rowsStartWith(t, 'Checkpoints', /^0 15 5 15 .* Trimmed by 5$/, /^1 16 0 16 /)
})
