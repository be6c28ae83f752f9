import assert from 'node:assert/strict'
import { test } from 'node:test'
import { controlsFor } from './controls'

test('advice leads to its controls', () => {
  const paths = (text: string) => controlsFor(text).map((c) => c.path)
  assert.deepEqual(paths('run `cairn topic alter sales --replicas 2`'), ['Topics › Change replication factor'])
  assert.deepEqual(paths('`cairn restore --cancel`, or raise --memory'), ['Nodes › Cancel restore', 'This machine › Settings'])
  assert.deepEqual(paths('`cairn transaction hanging` and `cairn transaction abort`'), ['Topics › Transactions › Abort'])
  assert.deepEqual(paths('the topic pdf has `cairn nothing`'), [])
})
