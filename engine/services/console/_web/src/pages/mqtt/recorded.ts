import { all, api } from '../../api/client'
import type { MQTTMessage } from '../../api/schema'

/** The Kafka topic of the default source. A record's key is its MQTT topic. */
export const recording = 'mqtt'

/** Each page has up to 1,000 records. */
const pagesMax = 10

/** Yields the last recorded messages that match a filter, the newest first. Their QoS is not recorded, and is -1. */
export async function* recordedMessages(filter: string, truncate: number, signal: AbortSignal): AsyncGenerator<MQTTMessage> {
  const topics = await all('GET /topics', { query: { filter: recording }, signal })
  if (!topics.some((t) => t.name === recording)) return
  let after: string | undefined
  for (let i = 0; i === 0 || (after && i < pagesMax); i++) {
    const page = await api('GET /topics/{topic}/records', {
      path: { topic: recording },
      query: { key_filter: filter, order: 'newest', limit: 1000, truncate, after },
      signal,
    })
    for (const { key, value = { text: '' }, timestamp_ms, size_bytes, truncated } of page.items) {
      const size = truncated ? size_bytes : value.base64 ? atob(value.base64).length : new Blob([value.text ?? '']).size
      if (key?.text) yield { topic: key.text, payload: value, qos: -1, retain: false, size, timestamp_ms }
    }
    after = page.next
  }
}
