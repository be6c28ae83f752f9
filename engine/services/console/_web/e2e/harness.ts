// Runs the browser tests one after the other, in one browser. test/suites/console starts the cluster.
import { chromium } from 'playwright-core'
import { control, environment, Tester, until } from './tester'

type Body = (t: Tester) => Promise<void>

const tests: { name: string; body: Body; degraded: boolean }[] = []

export function test(name: string, body: Body) {
  tests.push({ name, body, degraded: false })
}

/** Adds a test that runs twice: on the whole cluster, and while node 3 is killed. It must use t.unique for its names. */
export function testAlsoDegraded(name: string, body: Body) {
  tests.push({ name, body, degraded: false }, { name: `${name} (degraded)`, body, degraded: true })
}

async function main() {
  const selected = tests
    .filter(({ name }) => new RegExp(environment.pattern).test(name))
    .sort((a, b) => Number(a.degraded) - Number(b.degraded))
  // Chromium looks up its makers' hosts at every start. Test traffic must stay on loopback.
  const loopbackOnly = ['--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
  const browser = await chromium.launch({ executablePath: environment.chromium, args: ['--disable-gpu', ...loopbackOnly] })
  let failures = 0
  for (const { name, body, degraded } of selected) {
    const t = new Tester(browser, degraded)
    const began = performance.now()
    try {
      if (degraded) {
        await control('/kill', 3)
        await until('node 3 is fenced', () => t.isFenced(3))
      }
      await body(t)
      t.assertClean()
      console.log(`ok    ${name} (${((performance.now() - began) / 1000).toFixed(1)} s)`)
    } catch (error) {
      failures++
      console.log(`FAIL  ${name}\n${error instanceof Error ? error.stack : error}\n${await t.describe()}`)
    }
    await t.close()
  }
  await browser.close()
  console.log(`${selected.length - failures} of ${selected.length} browser tests passed`)
  process.exit(failures > 0 || selected.length === 0 ? 1 : 0)
}

setImmediate(main) // after every file has added its tests
