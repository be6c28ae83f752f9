/** A recovery file has a few lines. This much of a wrong file is enough to tell. */
const bytesMax = 1 << 20

/** Returns the join secret in a recovery file, a cairn.toml, or a file with only the secret. The rest never leaves the browser. */
export async function joinSecretIn(file: Blob): Promise<string> {
  const content = new Uint8Array(await file.slice(0, bytesMax).arrayBuffer())
  const zero = content.indexOf(0)
  const text = new TextDecoder(zero < 0 ? 'utf-8' : zero % 2 ? 'utf-16le' : 'utf-16be').decode(content).replace(/#.*/g, '')
  const value = /^\W{0,64}secret\W{0,64}=(.*)/im.exec(text)?.[1] ?? text
  const secret = value.replace(/[^a-z0-9]/gi, '').toLowerCase()
  if (secret.length !== 36) throw new Error('this file has no join secret: select cairn-recovery.toml, or the cairn.toml that you flashed')
  return secret.replace(/.{4}(?!$)/g, '$&-')
}
