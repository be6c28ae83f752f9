import assert from 'node:assert/strict'
import { test } from 'node:test'
import { align, recent } from './history'

const history = (node: number, times: number[], values: (number | null)[]) => ({
  node,
  interval_seconds: 60,
  times,
  series: [{ name: 'm', unit: '', values }],
})

test('histories with different phases share one grid', () => {
  const aligned = align([history(1, [60, 120, 180, 240, 250], [1, 2, 3, 4, 5]), history(2, [215, 249], [7, null]), history(3, [], [])])
  assert.deepEqual(aligned.times, [70, 130, 190, 250])
  assert.deepEqual(
    aligned.nodes.map((n) => n.metrics.get('m')),
    [
      [2, 3, 4, 5],
      [null, null, 7, null],
    ],
  )
  assert.deepEqual(recent(aligned, 'm'), [5, 7])
  assert.deepEqual(align([]), { times: [], nodes: [] })
})

test('drifting samples leave no gaps', () => {
  const times = Array.from({ length: 1440 }, (_, i) => i * 60.3)
  const values = align([history(1, times, times)]).nodes[0]?.metrics.get('m') ?? [null]
  assert.ok(!values.includes(null))
})
