import assert from 'node:assert/strict'
import { test } from 'node:test'
import { verdict } from './damage'

test('only a full scrub of every node rules out corruption', () => {
  const fresh = { bytes: '0', passes: 0, running: false, skipped_partitions: 0 }
  const done = { ...fresh, completed_ms: '1' }
  assert.equal(verdict([done, done]).complete, true)
  assert.equal(verdict([fresh, fresh]).title, 'No full scrub has run yet')
  for (const nodes of [
    [done, fresh],
    [{ ...fresh, passes: 1 }],
    [{ ...done, skipped_partitions: 1 }],
    [done, { ...fresh, error: 'offline' }],
  ]) {
    assert.equal(verdict(nodes).title, 'Not all data has been verified')
  }
})
