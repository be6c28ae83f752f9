type Numeric = string | number | bigint

export const missing = '–'

const grouped = new Intl.NumberFormat('en-US', { maximumFractionDigits: 2 })

/** Formats a number with separators. A 64-bit integer keeps every digit. */
export function count(n: Numeric | undefined): string {
  if (n === undefined) return missing
  return grouped.format(typeof n === 'string' ? (/^-?\d+$/.test(n) ? BigInt(n) : Number(n)) : n)
}

/** Rounds to three significant digits, but keeps every digit before the point. */
const short = (n: number) => String(Math.abs(n) >= 100 ? Math.round(n) : Number(n.toPrecision(3)))

function scaled(n: number, step: number, units: string[]): string {
  let i = 0
  for (; Math.abs(n) >= 999.5 && i < units.length - 1; i++) n /= step
  return short(n) + units[i]
}

export const compact = (n: Numeric) => scaled(Number(n), 1000, ['', 'k', 'M', 'G', 'T', 'P', 'E'])

export function bytes(n: Numeric | undefined): string {
  return n === undefined ? missing : scaled(Number(n), 1000, [' B', ' kB', ' MB', ' GB', ' TB', ' PB', ' EB'])
}

export const rate = (bytesPerSecond: Numeric) => `${bytes(bytesPerSecond)}/s`

export function seconds(s: number): string {
  if (s === 0) return '0'
  return Math.abs(s) >= 60 ? duration(s * 1000) : scaled(s * 1e6, 1000, [' µs', ' ms', ' s'])
}

/** Formats milliseconds in their two largest units. */
export function duration(ms: Numeric): string {
  const n = Number(ms)
  if (n < 0) return `-${duration(-n)}`
  const units = [
    [31_536_000_000, 'y'],
    [86_400_000, 'd'],
    [3_600_000, 'h'],
    [60_000, 'min'],
    [1000, 's'],
  ] as const
  const i = units.findIndex(([size]) => n >= size)
  const [large, small] = [units[i], units[i + 1]]
  if (!large) return `${Math.round(n)} ms`
  const rest = small ? Math.floor((n % large[0]) / small[0]) : 0
  return `${Math.floor(n / large[0])} ${large[1]}${rest ? ` ${rest} ${small?.[1]}` : ''}`
}

export const percent = (ratio: number) => `${Number((ratio * 100).toFixed(ratio < 0.1 ? 1 : 0))}%`

export const browserZone = new Intl.DateTimeFormat().resolvedOptions().timeZone

/** Formats milliseconds since the epoch in the browser's time zone. */
export function dateTime(ms: Numeric, withMillis = false): string {
  const d = new Date(Number(ms))
  if (Number.isNaN(d.getTime())) return String(ms)
  const pad = (n: number, width = 2) => String(n).padStart(width, '0')
  const time = `${pad(d.getHours())}:${pad(d.getMinutes())}:${pad(d.getSeconds())}${withMillis ? `.${pad(d.getMilliseconds(), 3)}` : ''}`
  return `${d.getFullYear()}-${pad(d.getMonth() + 1)}-${pad(d.getDate())} ${time}`
}

export const plural = (n: Numeric, one: string, many = `${one}s`) => `${count(n)} ${Number(n) === 1 ? one : many}`

/** Turns an identifier such as describe_configs, or a message of the API, into the start of a sentence. */
export const capitalize = (text: string) => text.replace(/^[a-z](?=[a-z]*(?:[ ,]|$))/, (c) => c.toUpperCase())

export const words = (identifier: string) => capitalize(identifier.replaceAll('_', ' '))

/** Completes a question that discards a reader's position. */
export const unread = (n: string | number | bigint = 0, noun = 'record') =>
  Number(n) > 0 ? `, with ${plural(Number(n), `unread ${noun}`)}` : ''
