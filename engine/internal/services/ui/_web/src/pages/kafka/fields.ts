// Finds the fields of JSON values, in the path syntax of the routes for series and exports.

/** Stands for a value that is a number itself. No path starts with a dot. */
export const wholeValue = '.'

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
  return fields.find((f) => !/(^|[._])(t|ts|time|timestamp|id|seq|sequence|offset|ms|at)$/i.test(f)) ?? fields[0]
}
