import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test, testAlsoDegraded } from './harness'
import type { Tester } from './tester'

const at = (path: string) => `?path=${encodeURIComponent(path)}`
const create = (t: Tester, path: string, text = '') => t.api('POST', '/znodes', { path, data: { text }, parents: true })
const read = (t: Tester, path: string) => t.api('GET', `/znodes${at(path)}`)

testAlsoDegraded('znodes: create, follow, edit with a version check, and delete', async (t) => {
  t.allow(409, 404)
  const name = t.unique('plant')
  const path = `/${name}/line-1`
  await t.open('/znodes')
  await t.button('Create child').click()
  await t.field('Name').fill(`${name}/line-1`)
  await t.field('Data').fill('{"serial":9007199254740993,"speed":1.50,"stations":["press","weld"]}')
  await t.check('znode-create')
  await t.submit('Create')
  await t.link(name).click()
  await t.link('line-1').click()
  await t.see('"serial": 9007199254740993')
  await t.see(/^Live$/)
  for (const child of ['press', 'weld', 'paint']) await create(t, `${path}/${child}`, 'idle')
  await t.link('paint').waitFor()
  await t.check('znode')

  await t.button('Edit data').click()
  await t.field('Data').fill('mine')
  await t.api('PUT', `/znodes${at(path)}`, { data: { text: 'theirs' }, version: 0 })
  await t.see('data 1, children 3') // the page behind the dialog has the new version
  await t.button('Save').click()
  await t.see('Another client has changed this znode')
  assert.equal((await read(t, path)).data.text, 'theirs')
  await t.check('znode-conflict')
  await t.submit('Overwrite version 1')
  assert.equal((await read(t, path)).data.text, 'mine')

  await t.choose('More actions', 'Delete')
  await t.field('Type line-1 to confirm').fill('line-1')
  await t.submit('Delete subtree')
  await t.see('No children')
  assert.equal((await read(t, `/${name}`)).stat.num_children, 0)
})

testAlsoDegraded('znodes: an ACL locks a user out, and a digest identity lets them in', async (t) => {
  t.allow(403)
  const path = `/${t.unique('guarded')}`
  await create(t, path, 'a guarded value')
  await t.open(`/znodes${at(path)}`)
  await t.button('Edit ACL').click()
  await t.field('Scheme').selectOption('digest')
  await t.field('ID').fill(`ops:${createHash('sha1').update('ops:pässword').digest('base64')}`)
  await t.button('Add entry').click()
  await t.field('Entry 2').getByLabel('ID', { exact: true }).fill('viewer')
  await t.check('znode-acl')
  await t.submit('Save')
  await t.see('sasl:viewer')
  await t.open(`/znodes${at(path)}`, { user: 'alice' })
  await t.see('Access denied')
  await t.choose('More actions', 'Use a digest identity')
  await t.field('User').fill('ops')
  await t.field('Password').fill('pässword')
  await t.button('Use').click()
  await t.see('a guarded value')
})

testAlsoDegraded('znodes: search, export and import', async (t) => {
  t.allow(400)
  const root = `/${t.unique('source')}`
  await create(t, `${root}/a/Pump-1`)
  await create(t, `${root}/b`, 'the spare pump')
  await create(t, `${root}/c`, 'a valve')
  await t.open(`/znodes${at(root)}`)
  await t.field('Search this subtree').fill('pump')
  await t.see('2 matches in 5 znodes')
  await t.check('znode-search')
  await t.choose('More actions', 'Export subtree')
  const file = await t.download(() => t.submit('Export'))
  await t.link(`${root}/b`).click()
  await t.see('the spare pump')

  await t.choose('More actions', 'Import subtree')
  const choose = (text: string) => t.field('File').setInputFiles({ name: 'tree.jsonl', mimeType: 'text/plain', buffer: Buffer.from(text) })
  await choose(`${file}{broken`)
  await t.field('Target path').fill(`${root}-copy/`)
  await t.button('Check file').click()
  await t.see(/line 6/i)
  await choose(`\ufeff${file.replaceAll('\n', '\r\n')}`)
  await t.button('Check file').click()
  await t.see('The import will create 5 znodes')
  await assert.rejects(read(t, `${root}-copy`), /404/)
  await t.check('znode-import')
  await t.submit('Import')
  assert.equal((await read(t, `${root}-copy/c`)).data.text, 'a valve')
})

test('znodes: 100,000 children', async (t) => {
  t.allow(404)
  const name = (i: number) => `device-${String(i).padStart(6, '0')}`
  for (let first = 0; first < 100_000; first += 25_000) {
    const lines = Array.from({ length: 25_000 }, (_, i) => `{"path":"/${name(first + i)}"}\n`)
    await t.api('POST', '/znodes/import?path=/fleet&existing=skip', `{"path":"/"}\n${lines.join('')}`)
  }
  await t.open('/znodes?path=/fleet')
  await t.see('1–50 of 100,000')
  await t.button('Next page').click()
  await t.link(name(99)).waitFor()
  await t.see('51–100 of 100,000')
  await t.field('Filter children').fill('09999')
  await t.link(name(99_999)).waitFor()
  await t.field('Search this subtree').fill('device')
  await t.see('100 matches')
  await t.button('Continue').click()
  await t.see('200 matches')
  await t.api('DELETE', '/znodes?path=/fleet&recursive=true')
})

test('znodes: markup, control characters, invalid UTF-8 and large values stay text', async (t) => {
  const markup = '<img src=x onerror=alert(1)> #?%&\u202egnp.exe'
  const control = '<script>alert(1)</script>\r\n\x00\x1b[2J'
  await create(t, `/odd/${markup}`, control)
  await t.api('POST', '/znodes', { path: '/odd/binary', data: { base64: btoa('\xff\xfeA\xc3') } })
  await create(t, '/odd/large', `${'<b>x</b>\x01'.repeat(111_000)}end`)
  await t.open('/znodes?path=/odd')
  await t.link(/gnp.exe/).click()
  await t.see('<script>alert(1)</script>\\r')
  await t.see('\\x00\\x1b[2J')
  assert.equal(await t.page.locator('h1').textContent(), markup.replace('\u202e', '\\u{202e}'))
  assert.equal(await t.page.locator('main :is(img, script)').count(), 0)
  await t.check('znode-odd')
  await t.button('Edit data').click()
  await t.submit('Save')
  assert.equal((await read(t, `/odd/${markup}`)).data.text, control, 'saving without a change keeps every byte')

  await t.open('/znodes?path=/odd/binary')
  await t.see('ff fe 41 c3')
  await t.button('Text').click()
  await t.see('\ufffd\ufffdA\ufffd')
  await t.open('/znodes?path=/odd/large')
  await t.see('999,003 bytes')
  await t.button('Show all').click()
  await t.until('the end is shown', () => t.page.evaluate('document.querySelector("pre").textContent.endsWith("</b>\\\\x01end")'))
  assert.equal(await t.page.locator('pre b').count(), 0)
  await t.page.goto('about:blank')
  await t.api('DELETE', '/znodes?path=/odd&recursive=true')
})

test('znodes: text with CRLF is edited as text, and keeps its line ends', async (t) => {
  await create(t, '/windows', 'a=1\r\nb=2\r\n')
  await t.open('/znodes?path=/windows')
  await t.button('Edit data').click()
  await t.field('Data').press('Control+Home')
  await t.page.keyboard.type('c=3\n')
  await t.submit('Save')
  assert.equal((await read(t, '/windows')).data.text, 'c=3\r\na=1\r\nb=2\r\n')
})
