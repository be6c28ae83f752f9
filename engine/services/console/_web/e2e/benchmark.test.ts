// Measures how long each page takes to become usable. TestBenchmarkPages in test/suites/console prepares the data.
import assert from 'node:assert/strict'
import { test } from './harness'
import { environment } from './tester'

const runs = 5
const rows = (table: string, count: number) => `table[aria-label="${table}"] > tbody > tr:nth-child(${count})`

/** Each page's route, and an element that appears only with its data. */
const pages = [
  ['Overview', '/', 'main:has(tbody tr):has(.chart canvas):not(:has(.skeleton))'],
  ['Topics', '/topics', rows('Topics', 50)],
  ['Newest records', '/topics/large', rows('Records', 50)],
  ['Records from a time', `/topics/large/records?start=time&time=${Date.now() - 12 * 3_600_000}`, rows('Records', 50)],
  ['Live tail', '/topics/large/records?start=live', rows('Records', 50)],
  ['Search, first progress', '/topics/large/records?search=nowhere', 'progress[value]:not([value="0"])'],
  ['Plot', '/topics/large/plot', '.chart canvas'],
  ['Partitions', '/topics/large/partitions', rows('Partitions', 3)],
  ['Groups', '/groups', rows('Consumer groups', 50)],
  ['Group', '/groups/group-7', '.chart canvas'],
  ['Znode', '/znodes?path=/many', rows('Children', 20)],
] as const

/** Returns a script whose result is the time since the start of the navigation at which an element is painted, or NaN. */
const appearance = (selector: string) => `new Promise(function poll(done) {
  if (performance.now() > 10000) done(NaN)
  else if (document.querySelector(${JSON.stringify(selector)})) requestAnimationFrame(() => setTimeout(() => done(performance.now())))
  else setTimeout(poll, 10, done)
})`

const slowestRequest = `performance.getEntriesByType('resource').sort((a, b) => b.duration - a.duration)
  .map((r) => new URL(r.name).pathname + ' ' + Math.round(r.duration) + ' ms')[0]`

if (environment.pattern === '^benchmark$') {
  test('benchmark', async (t) => {
    await t.open('/transactions')
    const missing: string[] = []
    for (const [name, route, ready] of pages) {
      const times: number[] = []
      for (let run = 0; run < runs && !times.some(Number.isNaN); run++) {
        await t.open(route) // a whole page load, as from a bookmark
        times.push(Math.round(await t.page.evaluate<number>(appearance(ready))))
      }
      times.sort((a, b) => a - b)
      console.log(`${name}: median ${times[runs >> 1]} ms, slowest ${times.at(-1)} ms (${await t.page.evaluate(slowestRequest)})`)
      if (times.some(Number.isNaN)) missing.push(name)
    }
    assert.deepEqual(missing, [])
  })
}
