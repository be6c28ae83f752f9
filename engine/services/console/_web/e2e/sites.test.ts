import assert from 'node:assert/strict'
import { test } from './harness'

test("sites: a site's state and findings, whose markup stays text", async (t) => {
  const name = t.unique('shop')
  const topic = `_fleet.status.${name}`
  const text = '<img src=x> run `reboot`'
  const orders = [
    { kind: 'apply', serial: '4', state: 'refused', cause: text },
    { kind: 'update', serial: '5', state: 'kept' },
  ]
  const report = {
    versions: ['0.20261231.182312+ga2a4e3d'],
    orders,
    quorum: true,
    interval_seconds: 120,
    problems: [{ code: 'disk-full', subject: 'node/1', text }],
  }
  await t.api('POST', '/topics', { name: topic, settings: { 'message.timestamp.type': 'LogAppendTime' } })
  try {
    await t.api('POST', `/topics/${topic}/value`, JSON.stringify(report))
    await t.until('the report is read', async () => JSON.stringify(await t.api('GET', '/fleet/sites')).includes('disk-full'))
    await t.open('/sites')
    await t.see('Apply refused')
    await t.button('Details').click()
    await t.see(`node/1: ${text}`)
    await t.see(`Order 4: ${text}`)
    assert.equal(await t.page.locator('table img, table code').count(), 0)
    await t.check('sites')
    await t.field('Filter sites').fill('silent')
    await t.see('No site matches the filter')
  } finally {
    await t.api('DELETE', `/topics/${topic}`)
  }
})

test('overview: an admin downloads the support bundle', async (t) => {
  await t.open('/')
  assert.ok((await t.download(() => t.button('Support bundle').click())).length > 5000)
})
