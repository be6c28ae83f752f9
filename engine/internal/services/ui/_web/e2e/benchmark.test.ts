// Measures how long each page takes to become usable. TestBenchmark in test/console prepares the data.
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
  ['Znode', '/znodes?path=/many', 'main a[href*="child-000020"]'],
] as const

if (environment.pattern === '^benchmark$') {
  test('benchmark', async (t) => {
    await t.open('/transactions')
    for (const [name, route, ready] of pages) {
      const times: number[] = []
      for (let run = 0; run < runs; run++) {
        await t.open(route) // a whole page load, as from a bookmark
        const usable = await t.page.waitForFunction(`document.querySelector(${JSON.stringify(ready)}) && performance.now()`, null, {
          polling: 10,
        })
        times.push(Math.round(Number(await usable.jsonValue())))
      }
      times.sort((a, b) => a - b)
      console.log(`${name}: median ${times[runs >> 1]} ms, slowest ${times.at(-1)} ms`)
    }
  })
}
