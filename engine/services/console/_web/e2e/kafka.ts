// Test data for the Kafka pages.
import type { Tester } from './tester'

export const firstMs = Date.now() - (Date.now() % 60_000) - 3_600_000

/** Creates a topic, or accepts that it exists. */
export async function createTopic(t: Tester, name: string, partition_count = 1) {
  await t.until(`topic ${name} exists`, () =>
    t.api('POST', '/topics', { name, partition_count }).catch((error) => (/: 409 /.test(error.message) ? true : Promise.reject(error))),
  )
  await t.until(`topic ${name} has leaders`, async () => (await t.api('GET', `/topics/${name}`)).records !== undefined)
}

export const produce = (t: Tester, topic: string, records: unknown[]) => t.api('POST', `/topics/${topic}/records`, { records })

/** Creates a topic with readings that are a second apart, and go to the partitions in turn. */
export async function createReadings(t: Tester, name: string, count: number, partitions = 1) {
  await createTopic(t, name, partitions)
  const reading = (i: number) => ({
    partition: i % partitions,
    timestamp_ms: firstMs + 1000 * i,
    key: { text: i % 2 ? 'pump' : 'boiler' },
    value: {
      text: JSON.stringify({
        seq: i,
        temperature: Math.round(600 + 90 * Math.sin(i / 170) + (i % 7) * 2) / 10,
        flow: { rate: i % 50 },
        state: 'running',
      }),
    },
    headers: [{ key: { text: 'unit' }, value: { text: 'celsius' } }],
  })
  await produce(
    t,
    name,
    Array.from({ length: count }, (_, i) => reading(i)),
  )
}

/** Commits an offset for each partition of a topic. */
export const commit = (t: Tester, group: string, topic: string, offset: number) =>
  t.until('the offsets are committed', () =>
    t.api('POST', `/groups/${encodeURIComponent(group)}/reset`, { to: 'offset', offset, topics: [{ topic }] }),
  )

/** Returns what to type into a datetime-local input. The browser's zone is UTC. */
export const localTime = (ms: number) => new Date(ms).toISOString().slice(0, 19).replace(/:00$/, '')

/** Waits until a table's rows start with the given ones. */
export async function rowsStartWith(t: Tester, table: string, ...patterns: RegExp[]) {
  const rows = t.page.locator(`table[aria-label="${table}"] > tbody > tr`)
  await t.until(`${table} starts with ${patterns.join(', ')}`, async () => {
    const texts = await rows.allInnerTexts()
    return patterns.every((pattern, i) => pattern.test((texts[i] ?? '').replace(/\s+/g, ' ').trim()))
  })
}
