import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode, hexDump, prettyJSON, toBase64 } from './bytes'
import { bytes, capitalize, count, duration, plural, seconds } from './format'
import { isEditable, visible } from './text'

test('64-bit integers keep every digit', () => {
  assert.equal(count('9223372036854775807'), '9,223,372,036,854,775,807')
  assert.equal(prettyJSON('{"a":9007199254740993,"a":1.10}'), '{\n  "a": 9007199254740993,\n  "a": 1.10\n}')
})

test('indented JSON equals that of JSON.stringify', () => {
  let seed = 1
  const random = (n: number) => {
    seed = (seed * 48271) % 2147483647
    return seed % n
  }
  const text = () => Array.from({ length: random(6) }, () => '"\\{}[],: \né'[random(11)]).join('')
  const list = (depth: number) => Array.from({ length: random(4) }, () => value(depth + 1))
  const value = (depth: number): unknown =>
    [text, () => random(1000) / 8, () => null, () => list(depth), () => Object.fromEntries(list(depth).map((v) => [text(), v]))][
      random(depth < 4 ? 5 : 3)
    ]?.()
  for (let i = 0; i < 2000; i++) {
    const document = list(0)
    assert.equal(prettyJSON(JSON.stringify(document, null, random(2) ? '\t' : '')), JSON.stringify(document, null, 2))
  }
  for (const other of ['', '12', '{"a":', '[1,]']) assert.equal(prettyJSON(other), undefined)
})

test('hidden characters become marks', () => {
  assert.equal(visible('a\0\x1b[1m\u202eb\u200b\ud800é😀\n'), 'a\\x00\\x1b[1m\\u{202e}b\\u{200b}\\u{d800}é😀\\n')
  assert.deepEqual(['a\n\tb', 'a\r\nb', 'a\r\nb\n', 'a\r\nb\r', '\0'].map(isEditable), [true, true, false, false, false])
})

test('bytes survive base64', () => {
  const data = Uint8Array.from({ length: 20000 }, (_, i) => i * 7)
  assert.deepEqual(decode({ base64: toBase64(data) }), data)
  assert.equal(hexDump(Uint8Array.of(0xff, 0x41)), `00000000  ${'ff 41'.padEnd(47)}  .A`)
})

test('quantities', () => {
  assert.deepEqual([0, 999, 999_999, '1234567'].map(bytes), ['0 B', '999 B', '1 MB', '1.23 MB'])
  assert.deepEqual([0.00025, 0.0123, 2, 90].map(seconds), ['250 µs', '12.3 ms', '2 s', '1 min 30 s'])
  assert.deepEqual([5, 3_600_000, 90_000_000].map(duration), ['5 ms', '1 h', '1 d 1 h'])
  assert.deepEqual([plural(1, 'topic'), plural('2', 'topic')], ['1 topic', '2 topics'])
  assert.deepEqual(['node 3 is down', 'log.dirs is unset', 'http://a fails'].map(capitalize), [
    'Node 3 is down',
    'log.dirs is unset',
    'http://a fails',
  ])
})
