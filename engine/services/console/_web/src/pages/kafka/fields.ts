// Finds the fields of JSON values, in the path syntax of the routes for series and exports.

import type { Record as KafkaRecord } from '../../api/schema'

/** Stands for a value that is a number itself. No path starts with a dot. */
export const wholeValue = '.'

export const fieldName = (field: string) => (field === wholeValue ? 'The whole value' : field)

const fieldsMax = 40
const depthMax = 6
const elementsMax = 4

const isNumeric = (leaf: unknown) =>
  typeof leaf === 'number' || typeof leaf === 'boolean' || (typeof leaf === 'string' && /^\s*-?\d+(\.\d+)?\s*$/.test(leaf))

/** Returns the paths of the leaves in the order of their frequency. Values that are not JSON are skipped. */
export function fieldsOf(values: string[], numericOnly: boolean): string[] {
  const seen = new Map<string, number>()
  const walk = (node: unknown, path: string[]) => {
    if (typeof node !== 'object') {
      const name = path.length === 0 ? wholeValue : path.join('.')
      if (!numericOnly || isNumeric(node)) seen.set(name, (seen.get(name) ?? 0) + 1)
    } else if (node !== null && path.length < depthMax) {
      for (const [key, child] of Object.entries(Array.isArray(node) ? node.slice(0, elementsMax) : node)) {
        if (key !== '') walk(child, [...path, key.replace(/[.\\]/g, '\\$&')])
      }
    }
  }
  for (const value of values) {
    try {
      walk(JSON.parse(value.replace(/^\ufeff/, '')), []) // rounding is harmless, because only the paths are used
    } catch {}
  }
  return [...seen]
    .sort((a, b) => b[1] - a[1])
    .slice(0, fieldsMax)
    .map(([name]) => name)
}

/** Returns the field to plot first: a measurement rather than a timestamp or an ID. */
export function likelyMeasurement(fields: string[]): string | undefined {
  return (
    fields.find((f) => !/(^|[._])(t|ts|time|timestamp|id|seq|sequence|offset|ms|at|epoch|record|row|index|no|#)$/i.test(f)) ?? fields[0]
  )
}

/** Parses JSON with its numbers as strings, so that they keep every digit. Other text gives undefined. */
export function parseExactly(value: string): unknown {
  const text = value.replace(/^\ufeff/, '')
  try {
    JSON.parse(text)
    return JSON.parse(text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, (token) => (token.startsWith('"') ? token : `"${token}"`)))
  } catch {
    return undefined
  }
}

/** Returns a field of the result of parseExactly as text, or undefined if it is missing. */
export function fieldText(document: unknown, path: string): string | undefined {
  let node = document
  for (const [name] of path.matchAll(/(?:\\.|[^.\\])+/gs)) {
    const key = name.replace(/\\(.)/gs, '$1')
    if (typeof node !== 'object' || node === null || !Object.prototype.propertyIsEnumerable.call(node, key)) return undefined
    node = (node as Record<string, unknown>)[key]
  }
  if (typeof node === 'object' && node !== null) return Array.isArray(node) ? '[…]' : '{…}'
  return node === undefined ? undefined : String(node)
}

/** Reports whether a field repeats the key or the timestamp of every record, as after the import of a file. */
export function isCopied(field: string, records: Pick<KafkaRecord, 'key' | 'value' | 'timestamp_ms'>[]): boolean {
  return records.every((r) => {
    const text = fieldText(parseExactly(r.value?.text ?? ''), field)
    return text !== undefined && [r.key?.text, r.timestamp_ms, r.timestamp_ms.slice(0, -3)].includes(text)
  })
}

/** Reads a URL parameter that lists fields as a JSON array. */
export function parseColumns(param: string): string[] {
  const list = parseExactly(param)
  return Array.isArray(list) ? [...new Set(list.filter((name) => typeof name === 'string'))].slice(0, fieldsMax) : []
}

/** Joins paths for the parameter more_fields, in which a comma within a path is escaped. */
export const fieldList = (paths: string[]) =>
  paths.map((path) => path.replace(/\\.|,/gs, (token) => (token === ',' ? '\\,' : token))).join(',')
