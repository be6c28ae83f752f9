/** Characters that are invisible, or that change how their neighbors are displayed. */
export const hidden = /([\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}\u115f\u1160\u3164\uffa0])/u

/** Returns the visible mark for such a character. */
export function mark(character: string): string {
  const code = character.codePointAt(0) ?? 0
  const named = { 9: '\\t', 10: '\\n', 13: '\\r' }[code]
  return named ?? (code < 0x100 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u{${code.toString(16)}}`)
}

export const visible = (text: string) => text.replace(new RegExp(hidden, 'gu'), mark)

/** Reports whether a textarea can show and return the text unchanged. It would turn \r\n into \n. */
export const isEditable = (text: string) => !hidden.test(text.replace(/[\n\t]/g, ''))
