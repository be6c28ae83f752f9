/** Characters that are invisible, or that change how their neighbors are displayed. */
export const hidden = /([\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}\u115f\u1160\u3164\uffa0])/u

/** Returns the visible mark for such a character. */
export function mark(character: string): string {
  const code = character.codePointAt(0) ?? 0
  const named = { 9: '\\t', 10: '\\n', 13: '\\r' }[code]
  return named ?? (code < 0x100 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u{${code.toString(16)}}`)
}

export const visible = (text: string) => text.replace(new RegExp(hidden, 'gu'), mark)

/** Reports whether all lines end with \r\n. A textarea turns that into \n, so an editor has to restore it. */
export const hasCRLF = (text: string) => text.includes('\r\n') && !/(?<!\r)\n/.test(text)

/** Reports whether an editor can show and return the text unchanged. */
export const isEditable = (text: string) => !hidden.test(text.replace(hasCRLF(text) ? /\r\n|\t/g : /[\n\t]/g, ''))

/** Quotes text as one word for a shell. Hidden characters become escapes of their bytes, so that the word can be read and pasted. */
export function shellWord(text: string): string {
  if (/^[\w%+,./:@-]+$/.test(text)) return text
  if (!hidden.test(text)) return `'${text.replaceAll("'", "'\\''")}'`
  const octal = (c: string) => [...new TextEncoder().encode(c)].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('')
  return `$'${text.replace(/[\\']/g, '\\$&').replace(new RegExp(`${hidden.source}|!`, 'gu'), octal)}'`
}
