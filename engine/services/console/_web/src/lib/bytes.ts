import type { Bytes } from '../api/schema'

export function decode(value: Bytes): Uint8Array {
  if (value.base64 === undefined) return new TextEncoder().encode(value.text ?? '')
  const binary = atob(value.base64)
  const data = new Uint8Array(binary.length)
  for (let i = 0; i < data.length; i++) data[i] = binary.charCodeAt(i)
  return data
}

export function toBase64(data: Uint8Array): string {
  let binary = ''
  for (let i = 0; i < data.length; i += 8192) binary += String.fromCharCode(...data.subarray(i, i + 8192))
  return btoa(binary)
}

/** Returns the bytes as text. Invalid UTF-8 becomes U+FFFD. */
export const toText = (value: Bytes) => value.text ?? new TextDecoder('utf-8', { ignoreBOM: true }).decode(decode(value))

const hex = (data: Uint8Array) => Array.from(data, (byte) => byte.toString(16).padStart(2, '0')).join(' ')

export function hexDump(data: Uint8Array): string {
  const lines = []
  for (let i = 0; i < data.length; i += 16) {
    const row = data.subarray(i, i + 16)
    const text = String.fromCharCode(...row.map((byte) => (byte >= 32 && byte < 127 ? byte : 46)))
    lines.push(`${i.toString(16).padStart(8, '0')}  ${hex(row).padEnd(47)}  ${text}`)
  }
  return lines.join('\n')
}

/** Returns the start of a value for one line of a table: its text, or hex digits for binary data. */
export function preview(value: Bytes): string {
  if (value.base64 === undefined) return (value.text ?? '').slice(0, 300)
  return hex(decode({ base64: value.base64.slice(0, 64) })) + (value.base64.length > 64 ? ' …' : '')
}

const indentMax = 32

/**
 * Indents a JSON object or array, or returns undefined for any other text. It changes only white
 * space: JSON.stringify would round 64-bit integers, and drop repeated keys.
 */
export function prettyJSON(text: string): string | undefined {
  try {
    if (!/^\s*[[{]/.test(text)) return undefined
    JSON.parse(text)
  } catch {
    return undefined
  }
  let depth = 0
  const line = () => `\n${'  '.repeat(Math.min(depth, indentMax))}`
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[[{]\s*[\]}]|[[\]{},:]|\s+/g, (token) => {
    if (token.startsWith('"')) return token
    if (token === '[' || token === '{') depth++
    else if (token === ']' || token === '}') {
      depth--
      return line() + token
    } else if (token !== ',') return token === ':' ? ': ' : token.replace(/\s+/, '')
    return token + line()
  })
}
