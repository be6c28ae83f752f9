import assert from 'node:assert/strict'
import { test } from 'node:test'
import { depthMax, TopicTree, topicsMax } from './tree'

const message = (topic: string, text = '1', retain = false) => ({
  topic,
  payload: { text },
  size: text.length,
  qos: 0,
  retain,
  timestamp_ms: '1',
})

function treeOf(topics: string[]) {
  const tree = new TopicTree()
  for (const topic of topics) tree.add(message(topic))
  return tree
}

const everything = (tree: TopicTree) => tree.rows(() => true)

test('empty levels count, and a topic can have children', () => {
  const tree = treeOf(['a/10', 'a/2', 'a', '/a', 'a/', 'a/2', 'a/__proto__'])
  assert.deepEqual(
    everything(tree).map((l) => l.path),
    ['', '/a', 'a', 'a/', 'a/__proto__', 'a/2', 'a/10'],
  )
  assert.deepEqual(
    tree.rows(() => false).map((l) => `${l.topics} ${l.messages}`),
    ['1 1', '5 6'],
  )
})

test('a new stream repeats no retained message, and reveals deletions', () => {
  const tree = new TopicTree()
  for (const m of [message('a', 'old', true), message('a', 'new'), message('b', 'gone', true)]) tree.add(m)
  tree.restart()
  tree.add(message('a', 'old', true))
  const states = () => everything(tree).map((l) => `${l.latest?.payload.text} ${l.messages} ${l.retained}`)
  assert.deepEqual(states(), ['new 2 true', 'gone 1 false'])
  tree.add(message('a', '', true))
  assert.equal(states()[0], ' 3 false')
})

test('a full tree counts what it omits, and still updates its topics', () => {
  const tree = treeOf([...Array.from({ length: topicsMax + 5 }, (_, i) => `t/${i}`), 't/0'])
  assert.deepEqual([tree.root.topics, tree.root.messages, tree.omitted], [topicsMax, topicsMax + 1, 5])
  assert.equal(treeOf(Array.from({ length: 100 }, (_, i) => String(i).padEnd(65_535, 'x'))).omitted, 36)
})

test('a very deep topic keeps its name', () => {
  const topic = '/'.repeat(65_535)
  const rows = everything(treeOf([topic]))
  assert.deepEqual([rows.length, rows.at(-1)?.path], [depthMax, topic])
})
