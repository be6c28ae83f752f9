import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from './harness'

test('notifications: add, test, edit and delete a target', async (t) => {
  t.allow(400)
  const received: string[] = []
  const server = createServer(async (request, response) => {
    received.push(`${request.url} ${await text(request)}`)
    response.end('ok')
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  async function sendTest() {
    await t.button('Test chat').click()
    await t.see('The test has passed')
    await t.button('Close').click()
  }
  try {
    await t.open('/notifications')
    await t.button('Add target').click()
    await t.field('Name').fill('chat')
    await t.field('Webhook URL').fill(`http://127.0.0.1:${(server.address() as AddressInfo).port}/t0ken`)
    await t.field('Ignored codes').fill('disk-slwo')
    await t.button('Save').click()
    await t.see(/disk-slow\b.*\?|disk-slwo/)
    await t.check('notification-add')
    await t.field('Ignored codes').fill('disk-slow')
    await t.submit('Save')
    await sendTest()
    await t.check('notifications')
    await t.button('Edit chat').click()
    assert.doesNotMatch(await t.field('Webhook URL').inputValue(), /t0ken/)
    await t.field('Format').selectOption('discord')
    await t.submit('Save')
    await t.row('discord').waitFor()
    await sendTest()
    assert.match(received.at(-1) ?? '', /^\/t0ken\b.*"content"/)
    await t.button('Delete chat').click()
    await t.submit('Delete')
    await t.see('This site reports its problems to no webhook')
  } finally {
    server.close()
  }
})

test('site file: a mistake, a secret, a loss and the export', async (t) => {
  t.allow(400)
  const file = (name: string, content: string) => ({ name, mimeType: 'text/plain', buffer: Buffer.from(content) })
  async function compare(content: string) {
    await t.field('Site file').setInputFiles(file('site.toml', content))
    await t.button('Compare').click()
  }
  const topic = (retention: string) => `\uFEFF[topic."\${shop}-orders"]\r\nretention.ms = "${retention}"\r\n`
  await t.open('/site-file')
  await t.field('Variables').fill('shop = "linz"')
  await compare(`${topic('30d')}[user.linz-till]\npassword = { file = "secrets/till" }\n`)
  await t.see(/site\.toml: line 4: .*secrets\/till is not among the uploaded files/)
  await t.field('Referenced files').setInputFiles(file('till', 'a long password\n'))
  await t.button('Compare').click()
  await t.see('2 differences')
  await t.button('Apply').click()
  await t.see('Applied the site file')
  assert.match(await t.download(() => t.button('Export').click()), /\[topic\.linz-orders\][^[]*retention\.ms = 2592000000/)

  await compare(`[topic."\${shop}-orders"]\nabsent = true\n`)
  await t.see('This cannot be undone')
  assert.ok(await t.button('Apply').isDisabled())
  await t.check('site-file')
  await t.field('Allow this for topic/linz-orders').check()
  await t.field('Allow this for user/linz-till').check()
  await t.button('Apply').click()
  await t.gone('This cannot be undone')
  assert.doesNotMatch(JSON.stringify(await t.api('GET', '/site-file')), /linz-/)
})
