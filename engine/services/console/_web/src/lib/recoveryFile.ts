/** A recovery file has a few lines. This much of a wrong file is enough to tell. */
const bytesMax = 1 << 20

/** TextDecoder removes a byte order mark, but does not select the encoding by it. */
const byteOrderMarks: Record<string, string> = { '255,254': 'utf-16le', '254,255': 'utf-16be' }

/** Returns the join secret in a recovery file, a cairn.toml, or a file with only the secret. The rest never leaves the browser. */
export async function joinSecretIn(file: Blob): Promise<string> {
  const content = new Uint8Array(await file.slice(0, bytesMax).arrayBuffer())
  const encoding = byteOrderMarks[content.subarray(0, 2).join()] ?? 'utf-8'
  const text = new TextDecoder(encoding).decode(content).replace(/#.*/g, '')
  const value = /^\W{0,64}secret\W{0,64}=(.*)/im.exec(text)?.[1] ?? text
  const secret = value.replace(/[^a-z0-9]/gi, '').toLowerCase()
  if (secret.length !== 36) throw new Error('this file has no join secret: select cairn-recovery.toml, or the cairn.toml that you flashed')
  return secret.replace(/.{4}(?!$)/g, '$&-')
}
