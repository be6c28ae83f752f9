// Parsers for what users type into the Kafka pages. They are pure, and never round an integer.

/** Returns the canonical digits of a 64-bit integer, which may have thousands separators as the console shows them. */
export function integer(name: string, text: string, signed = false): string {
  const typed = text.trim().replace('\u2212', '-')
  const grouped = /^[+-]?\d{1,3}([,.'’_\s])\d{3}(\1\d{3})*$/.test(typed)
  if (!grouped && !/^[+-]?\d+$/.test(typed)) throw new Error(`${name} must be a whole number.`)
  const value = BigInt(typed.replace(/[^\d-]/g, ''))
  if (value < 0n && !signed) throw new Error(`${name} must not be negative.`)
  if (BigInt.asIntN(64, value) !== value) throw new Error(`${name} is too large for a 64-bit integer.`)
  return String(value)
}

/** Converts milliseconds since the epoch to the value of a datetime-local input. */
export function toLocalInput(ms: string): string {
  const at = Number(ms)
  const local = new Date(at - new Date(at).getTimezoneOffset() * 60_000)
  return ms === '' || Number.isNaN(local.getTime()) ? '' : local.toISOString().slice(0, 19).replace(/:00$/, '')
}

/** Converts the value of a datetime-local input to milliseconds since the epoch, or to '' if it is incomplete. */
export function fromLocalInput(text: string): string {
  const ms = new Date(text).getTime()
  return ms >= 0 ? String(ms) : ''
}

/** Parses lines of name=value, as in a properties file. */
export function settingLines(text: string): Record<string, string> {
  const entries = text.split(/\r\n?|\n/).flatMap((raw, i) => {
    const line = raw.trim()
    if (line === '' || line.startsWith('#')) return []
    const match = /^([^\s=:]+)\s*[=:]\s*(.*)$/.exec(line)
    if (!match) throw new Error(`Line ${i + 1} of the settings is not of the form name=value.`)
    return [[match[1], match[2]?.replace(/^"(.*)"$/, '$1')]]
  })
  return Object.fromEntries(entries)
}

/** Returns a 64-bit integer of the API as a sort key. */
export const big = (n?: string) => (n === undefined ? undefined : BigInt(n))

/** Adds 64-bit integers of the API, and skips those that are unknown. */
export const sum = (list: (string | undefined)[]) => list.reduce((total, n) => total + BigInt(n ?? 0), 0n)

/** Adds 64-bit integers of the API. The total is unknown if one of them is. */
export const total = (list: (string | undefined)[]) => (list.includes(undefined) ? undefined : String(sum(list)))

/** Writes ascending partition numbers with ranges, such as "0–3, 7". */
export function ranges(numbers: number[]): string {
  const runs: [number, number][] = []
  for (const n of numbers) {
    const last = runs.at(-1)
    if (last?.[1] === n - 1) last[1] = n
    else runs.push([n, n])
  }
  return runs.map(([from, to]) => (from === to ? from : `${from}${to - from > 1 ? '–' : ', '}${to}`)).join(', ')
}
