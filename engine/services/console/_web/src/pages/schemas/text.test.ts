import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compare, linesOf, type Run } from './text'

const numbered = (length: number, prefix = '') => Array.from({ length }, (_, i) => prefix + i)
const shape = (runs: Run[]) => runs.map((run) => `${run.kind} ${run.lines.length}`).join(', ')

test('a comparison contains both texts, wherever they differ', () => {
  const before = numbered(40)
  for (let removed = 0; removed <= 40; removed++) {
    for (let added = 0; added <= 40; added++) {
      const after = before.toSpliced(removed, 1).toSpliced(added, 0, 'new')
      const runs = compare(before, after)
      const without = (kind: Run['kind']) => runs.flatMap((run) => (run.kind === kind ? [] : run.lines))
      assert.deepEqual([without('added'), without('removed')], [before, after])
    }
  }
})

test('distant lines are folded, and a rewrite is not compared line by line', () => {
  assert.equal(shape(compare(numbered(40), numbered(40).with(30, 'new'))), 'folded 24, same 6, removed 1, added 1, same 9')
  assert.equal(shape(compare(['{', ...numbered(5000)], ['{', ...numbered(5000, 'x')])), 'removed 5001, added 5001')
})

test('references and last digits are differences, and white space is none', () => {
  const lines = (schema: string, version = 1) => linesOf({ type: 'JSON', schema, references: [{ name: 'u', subject: 'unit', version }] })
  const base = lines('{"const":9007199254740992}')
  assert.deepEqual(lines('{ "const" :\r\n9007199254740992 }'), base)
  assert.notDeepEqual(lines('{"const":9007199254740993}'), base)
  assert.notDeepEqual(lines('{"const":9007199254740992}', 2), base)
})
