import assert from 'node:assert/strict'
import { test } from 'node:test'
import { joinSecretIn } from './recoveryFile'

test('a recovery file gives its join secret, however it was saved', async () => {
  const secret = 'abcd-'.repeat(9).slice(0, -1)
  const file = `# secret = "old"\nSecret = “${secret.toUpperCase()}” # mine\n[encryption]\nrecovery-key = "${'z'.repeat(36)}"\n`
  const wide = () => Buffer.from(`\ufeff${file}`, 'utf16le')
  for (const saved of [file, `\ufeff${file.replaceAll('\n', '\r\n')}`, file.replaceAll('\n', '\r'), wide(), wide().swap16(), `${secret}\n`])
    assert.equal(await joinSecretIn(new Blob([saved])), secret)
  for (const wrong of ['', file.replace('Secret', 'other')]) await assert.rejects(joinSecretIn(new Blob([wrong])), /no join secret/)
})
