import assert from 'node:assert/strict'
import { test } from 'node:test'
import { marksOn } from './marks'
import { isBareJQ, withStep } from './templates'

const point = (ms: number, min: number, max = min) => ({ timestamp_ms: String(ms), min, max, mean: (min + max) / 2, count: '1' })

test('anomalies go to the nearest point, and the farthest value wins', () => {
  const line = [point(0, 5), point(10, 5), point(20, 5), point(30, 5)]
  assert.deepEqual(marksOn(line, [point(9, 7), point(11, 0, 6), point(99, 9)]), [null, 0, null, 9])
  assert.deepEqual(marksOn([], [point(9, 7)]), [])
})

test('a step after a window reads the mean', () => {
  assert.equal(
    withStep(withStep('', 'window', 'flow.rate'), 'anomaly', 'flow.rate'),
    '[[step]]\ntype = "window"\nsize = "1m"\nfields = ["flow.rate"]\n\n[[step]]\ntype = "anomaly"\nfield = "flow_rate.mean"\n',
  )
})

test('a jq expression is told from a steps file, even a faulty one', () => {
  const expressions = [
    '.',
    'select(.a == 1)',
    '{t: .temp}',
    '{"t": .temp}',
    '[.a, .b]',
    '[[.a]]',
    '.a = 1',
    'length == 2',
    '# [[step]]\n.a',
  ]
  const files = [
    '',
    '# nothing',
    '\ufeff[[step]]',
    '[[stpe]]',
    'type = "jq"',
    '[step]',
    '{"steps": [',
    '[{"type":"window"',
    'steps:\n- type: jq',
  ]
  for (const text of [...expressions, ...files]) assert.equal(isBareJQ(text), expressions.includes(text), text)
  assert.match(
    withStep('select(.a)\n| "it\'s"\n', 'anomaly'),
    /^\[\[step]]\ntype = "jq"\nexpr = "select\(\.a\)\\n\| \\"it's\\""\n\n\[\[step]]/,
  )
})
