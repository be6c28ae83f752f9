// What the newest records suggest for a plot or a summary. The node computes the results from all records.

import type { Record as KafkaRecord } from '../../api/schema'
import { fieldsOf, fieldText, isCopied, likelyMeasurement, parseExactly, wholeValue } from './fields'

export type Sample = Pick<KafkaRecord, 'key' | 'value' | 'timestamp_ms' | 'headers'>[]

export interface Offers {
  /** The fields with numbers. Those that only repeat the key or the timestamp come last. */
  numbers: string[]
  /** The fields with a date and a time. */
  times: string[]
  /** `key`, `header:NAME` and `field:PATH`. */
  groups: string[]
  /** The best of the numbers, and of the groups. */
  measurement?: string
  group?: string
  /** The field with the time, if the records are the output of a window step. Their timestamps can be times of arrival. */
  windowStart?: string
}

const headersMax = 10

export const valuesOf = (records: Sample) => records.map((r) => r.value?.text ?? '')

export function offersOf(records: Sample): Offers {
  const values = valuesOf(records)
  const documents = values.map(parseExactly)
  const some = (field: string, pattern: RegExp) => documents.some((d) => pattern.test(fieldText(d, field) ?? ''))
  const fields = fieldsOf(values, false).filter((field) => field !== wholeValue)
  const numeric = fieldsOf(values, true)
  const copied = numeric.filter((field) => isCopied(field, records))
  const numbers = [...numeric.filter((field) => !copied.includes(field)), ...copied]
  const times = fields.filter((field) => some(field, /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d/))
  const mean = times.includes('start') && times.includes('end') ? numbers.find((field) => field.endsWith('.mean')) : undefined
  const measurement = mean ?? likelyMeasurement(numbers)

  const named = fields.filter((field) => !numbers.includes(field) && !times.includes(field))
  const numbered = mean ? [] : numbers.filter((field) => fields.includes(field) && field !== measurement && !some(field, /\./))
  const headers = [...new Set(records.flatMap((r) => r.headers?.flatMap((h) => h.key.text || []) ?? []))].slice(0, headersMax)
  const paths = (list: string[]) => list.map((field) => `field:${field}`)
  return {
    numbers,
    times,
    groups: ['key', ...paths(named), ...headers.map((name) => `header:${name}`), ...paths(numbered)],
    measurement,
    group: records.some((r) => r.key) ? 'key' : paths(named)[0],
    windowStart: mean && 'start',
  }
}
