import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { test, testAlsoDegraded } from './harness'

testAlsoDegraded('connectors: create, test, watch a backlog, edit, pause and delete', async (t) => {
  t.allow(400, 404)
  const name = t.unique('to-historian')
  const topic = t.unique('historian')
  let available = true
  const received: string[] = []
  const server = createServer(async (request, response) => {
    const body = await text(request)
    if (available) received.push(`${request.headers['x-api-key']} ${body}`)
    response.writeHead(available ? 200 : 503).end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const arrives = (value: string) =>
    t.until(`${value} arrives with the key`, async () => received.some((r) => r.startsWith('k3y ') && r.includes(value)))
  try {
    await t.api('POST', '/topics', { name: topic })
    await t.api('POST', `/topics/${topic}/value`, '"first"')
    await t.open('/connectors')
    await t.button('Create connector').click()
    await t.field('Name').fill(name)
    await t.field('Type').selectOption('http-sink')
    await t.field('topics').fill(topic)
    await t.field('url').fill('ftp://nowhere')
    await t.button('Create').click()
    await t.page.locator('.hint .bad').waitFor()
    await t.field('url').fill(`http://127.0.0.1:${(server.address() as AddressInfo).port}/ingest`)
    await t.button('Optional settings').click()
    await t.field('header.*').fill('X-Api-Key = k3y')
    await t.button('Optional settings').click()
    await t.button('Test').click()
    await t.see('The test has passed')
    await t.check('connector-create')
    await t.submit('Create')
    await arrives('first')

    await t.button('Edit settings').click()
    assert.equal(await t.field('header.*').inputValue(), 'X-Api-Key=[hidden]')
    await t.button('Optional settings').click()
    await t.field('linger.ms').fill('100')
    await t.submit('Save')
    await t.see('linger.ms')

    available = false
    for (const value of ['second', 'third']) await t.api('POST', `/topics/${topic}/value`, `"${value}"`)
    await t.page.locator('.stats > div', { hasText: /^Backlog[23]/ }).waitFor() // the edit may repeat the first record
    await t.button('Test').click()
    await t.see('The test has failed')
    await t.button('Details').click()
    await t.check('connector')
    await t.page.getByLabel('Breadcrumbs').getByRole('link').click()
    await t
      .row(name)
      .getByText(/^[23] records/)
      .waitFor()
    await t.check('connectors')
    await t.link(name).click()

    await t.button('Pause').click()
    await t.row('Paused').waitFor()
    available = true
    await t.button('Resume').click()
    await arrives('third')
    await t.choose('More actions', 'Delete')
    await t.field(`Type ${name} to confirm`).fill(name)
    await t.submit('Delete connector')
    await t.see(`Deleted connector ${name}`)
    await assert.rejects(t.api('GET', `/connectors/${name}`), /404/)
  } finally {
    server.close()
    server.closeAllConnections()
  }
})

test("connectors: the uplink's form asks for the site while its template needs one", async (t) => {
  await t.open('/connectors')
  await t.button('Create connector').click()
  await t.field('site').and(t.page.locator(':required')).waitFor()
  await t.check('uplink-create')
  await t.button('Optional settings').click()
  await t.field('topic.template').fill('{topic}')
  await t.field('site').and(t.page.locator(':optional')).waitFor()
})
