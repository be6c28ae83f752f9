import assert from 'node:assert/strict'
import { test, testAlsoDegraded } from './harness'
import { createReadings, createTopic, firstMs, localTime, produce, rowsStartWith } from './kafka'
import type { Tester } from './tester'

const seq = (n: number) => new RegExp(`"seq":${n},`)
const startsAt = (t: Tester, ...numbers: number[]) => rowsStartWith(t, 'Records', ...numbers.map(seq))

testAlsoDegraded('records: browse by offset and time, search, export and plot', async (t) => {
  const name = t.unique('sensors')
  await createReadings(t, name, 3000, 3)
  await t.open(`/topics/${name}`)
  await startsAt(t, 2999, 2998)
  await t.row(seq(2997)).click()
  await t.see('"seq": 2997')
  await t.check('records')
  await t.button('Next page').click()
  await startsAt(t, 2949)
  await t.page.reload()
  await startsAt(t, 2949)
  await t.page.goBack()
  await startsAt(t, 2999)

  await t.field('Show').selectOption('time')
  await t.field('Time').fill(localTime(firstMs + 100_000))
  await startsAt(t, 100, 101)
  await t.field('Show').selectOption('offset')
  await t.field('Partition').selectOption('1')
  await t.field('Offset').fill('1.5')
  await t.see('must be a whole number')
  await t.field('Offset').fill('10')
  await startsAt(t, 31)
  await t.page.reload()
  await t.see('"seq": 31') // a link to an offset opens its record

  await t.open(`/topics/${name}/records?start=oldest&key=pump`)
  await t.field('Search').fill('"SEQ":123')
  await t.see('6 matches in 3,000 records')
  await startsAt(t, 123, 1231)
  await t.button('Export').click()
  const lines = (await t.download(() => t.submit('Download'))).trim().split('\n')
  assert.deepEqual(
    lines.map((line) => JSON.parse(line).key),
    Array(6).fill('pump'),
  )
  await t.field('Match case').check()
  await t.see('No record matches')

  await t.link('Plot').click()
  await t.page.getByRole('img', { name: 'temperature over time' }).waitFor() // rather than seq
  await rowsStartWith(t, 'Keys', /^boiler 1,500 51/, /^pump 1,500 51/)
  await t.check('plot')
  await t.field('One line per key').uncheck()
  await t.button('flow.rate').click()
  await t.see(/^6,000 values/)
  await t.button('temperature').click()
  await t.see('3,000 values · min 0 · mean 24.5 · max 49')
  const chart = t.page.getByRole('img', { name: 'flow.rate over time' })
  await chart.hover({ position: { x: 300, y: 100 } })
  await t.page.mouse.down()
  await chart.hover({ position: { x: 400, y: 100 } })
  await t.page.mouse.up()
  await t.see(/^\d{3} values/)
  await t.page.reload()
  await t.see(/^\d{3} values/)
  await t.field('Field').fill('state')
  await t.see('The field is not a number')
})

testAlsoDegraded('records: produce and follow', async (t) => {
  const name = t.unique('commands')
  await createTopic(t, name, 2)
  await t.open(`/topics/${name}/records?start=live`)
  await t.see(/^Live$/)
  await t.button('Produce record').click()
  await t.field('Key').fill('valve-7')
  await t.field('Value').fill('{"id":9007199254740993}')
  await t.field('Partition').selectOption('1')
  await t.button('Add header').click()
  await t.field('Header 1 name').fill('origin')
  await t.field('Header 1 value').fill('console')
  await t.check('produce')
  await t.submit('Produce')
  await t.row('{"id":9007199254740993}').waitFor()
  await t.button('Produce record').click()
  await t.field('Tombstone').check()
  await t.field('Key').fill('valve-7')
  await t.field('Partition').selectOption('1')
  await t.submit('Produce')
  await t.row('Tombstone').waitFor()
  const [first, second] = (await t.api('GET', `/topics/${name}/records?partition=1`)).items
  assert.deepEqual(
    [first.headers, second.key, second.value],
    [[{ key: { text: 'origin' }, value: { text: 'console' } }], { text: 'valve-7' }, undefined],
  )
  await t.check('tail')

  await t.button('Pause').click()
  await produce(
    t,
    name,
    Array.from({ length: 1500 }, (_, i) => ({ partition: 0, value: { text: `burst ${i}` } })),
  )
  await t.button('Resume').click()
  await t.see('1,502 records')
  await rowsStartWith(t, 'Records', /burst 1499/)
  assert.equal(await t.row('burst').count(), 200)
})

testAlsoDegraded('records: a long search can be stopped and continued', async (t) => {
  const topic = t.unique('haystack')
  await createTopic(t, topic)
  await produce(t, topic, [{ value: { text: 'needle' } }])
  await t.control('/kafka/haystack', { topic })
  await t.open(`/topics/${topic}/partitions`)
  // Holding back the second request keeps the search running, however fast the machine is.
  const continuation = /\/records\?.*after=/
  await t.page.route(continuation, () => {})
  await Promise.all([
    t.page.waitForRequest(continuation),
    t.page.evaluate(`location.hash = '/topics/${topic}/records?search=needle&case=1'`),
  ])
  await t.see(/Searching… 0 matches in [1-9]/)
  await t.check('search')
  await Promise.all([t.page.waitForEvent('requestfailed', (r) => continuation.test(r.url())), t.button('Stop').click()])
  await t.see('Stopped after 0 matches')
  await t.page.unroute(continuation)
  await t.until('the search has found the oldest record', async () => {
    if (await t.button('Continue').isVisible()) await t.button('Continue').click() // a slow machine needs several rounds
    return t.row('needle').isVisible()
  })
})

test('records: awkward values stay text', async (t) => {
  const markup = '<img src=x onerror=alert(1)><b>bold</b>'
  const values = [
    { text: markup },
    { text: 'bell\x07 \x1b[31m \u202egnp.exe' },
    { base64: '/wBhYmM=' },
    { text: '{"id":18446744073709551615,"ratio":0.12345678901234567890123,"note":"=1+1"}' },
    { text: `${'<i>"'.repeat(249_000)}the end` },
    { text: '=HYPERLINK("x")' },
    { text: '{"id":1,"ratio":2,"note":"@sum"}' },
  ]
  await createTopic(t, 'awkward')
  for (const value of values)
    await produce(t, 'awkward', [{ key: { text: markup }, value, headers: [{ key: { text: markup }, value: values[1] }] }])
  await t.open('/topics/awkward/records?start=oldest')
  await rowsStartWith(
    t,
    'Records',
    /<b>bold<\/b>/,
    /bell\\x07 \\x1b\[31m \\u\{202e\}gnp/,
    /ff 00 61 62 63/,
    /18446744073709551615/,
    /<i>"<i>/,
  )
  await t.row('ff 00').click()
  await t.see(/00000000 +ff 00 61 62 63 +\.\.abc/)
  await t.row('"ratio":0.').click()
  await t.see(/"id": 18446744073709551615,\s+"ratio": 0\.12345678901234567890123,/)
  await t.check('records-awkward')

  await t.open('/topics/awkward/records?start=offset&partition=0&offset=4')
  await t.see('996,007 bytes')
  await t.page.locator('.code button').click()
  await t.until('the whole value is shown', async () => (await t.page.locator('pre').first().textContent()) === values[4]?.text)
  assert.equal(await t.page.locator('main :is(img, b, pre i)').count(), 0)

  await t.open('/topics/awkward')
  await t.button('Export').click()
  await t.field('Format').selectOption('csv')
  await t.field('A column for each JSON field').waitFor()
  await t.check('export')
  const csv = await t.download(() => t.submit('Download'))
  assert.match(csv, /'=HYPERLINK/)
  assert.match(csv, /,18446744073709551615,0\.12345678901234567890123,'=1\+1/)
  assert.doesNotMatch(csv, /(^|,)"?[=@]/m)
})

test('records: a live tail rests in a hidden tab, and restarts on a re-created topic', async (t) => {
  t.allow(400, 404)
  const send = (text: string) => produce(t, 'reborn', [{ value: { text } }])
  const hide = (hidden: boolean) =>
    t.page.evaluate(
      `Object.defineProperty(document, 'hidden', { value: ${hidden}, configurable: true }); document.dispatchEvent(new Event('visibilitychange'))`,
    )
  await createTopic(t, 'reborn')
  await t.open('/topics/reborn/records?start=live')
  await t.see(/^Live$/)
  await t.page.keyboard.press('/')
  assert.equal(await t.page.evaluate('document.activeElement.type'), 'search')
  await Promise.all([t.page.waitForEvent('requestfailed', (r) => r.url().includes('/tail')), hide(true)])
  await send('while hidden')
  await hide(false)
  await t.see('while hidden')

  await t.button('Pause').click()
  await t.api('DELETE', '/topics/reborn')
  await createTopic(t, 'reborn')
  await send('second life')
  await t.until('the tail shows the new topic', async () => {
    if (await t.button('Resume').count()) await t.button('Resume').click()
    return (await t.row('second life').count()) === 1
  })
  await t.gone('while hidden')
})

test('records: a refused export says why', async (t) => {
  t.allow(403)
  const acl = { principal: 'viewer', operation: 'describe', resource_type: 'topic', resource_name: 'sealed' }
  await createTopic(t, 'sealed')
  await t.open('/topics', { user: 'viewer' })
  await t.see('No topics to show')
  await t.api('POST', '/acls', { acls: [acl] })
  await t.link('sealed').click()
  await t.button('Export').click()
  await t.button('Download').click()
  await t.page.locator('dialog [role=alert]').waitFor()
  await t.api('DELETE', `/acls?${new URLSearchParams(acl)}`)
})
