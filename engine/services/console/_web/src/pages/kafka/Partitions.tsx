import type { TopicDetail, TopicPartition, TopicReplica } from '../../api/schema'
import { href } from '../../lib/router'
import { Badge, Card, Table } from '../../ui'
import { big } from './input'
import { amount, size } from './parts'

function Replica({ replica: r, leader }: { replica: TopicReplica; leader?: number }) {
  const note = r.offline ? 'offline' : (r.move ?? (r.in_sync ? '' : 'out of sync'))
  const tone = r.offline ? 'bad' : note ? 'warn' : r.node === leader ? 'info' : 'neutral'
  return <Badge tone={tone}>{note ? `Node ${r.node}: ${note}` : `Node ${r.node}`}</Badge>
}

const recordsOf = (p: TopicPartition) =>
  p.start_offset && p.end_offset ? String(BigInt(p.end_offset) - BigInt(p.start_offset)) : undefined

export function Partitions({ topic }: { topic: TopicDetail }) {
  return (
    <Card flush>
      <Table
        label="Partitions"
        rows={topic.partitions}
        rowKey={(p) => String(p.partition)}
        sort={{ by: 'Partition' }}
        linked
        columns={[
          {
            title: 'Partition',
            sort: (p) => p.partition,
            cell: (p) => <a href={href(['topics', topic.name, 'records'], { partition: p.partition })}>Partition {p.partition}</a>,
          },
          {
            title: 'Leader',
            sort: (p) => p.leader,
            cell: (p) => (p.leader === undefined ? <Badge tone="bad">None</Badge> : `Node ${p.leader}`),
          },
          {
            title: 'Replicas',
            grow: true,
            sort: (p) => p.replicas.filter((r) => !r.in_sync).length,
            cell: (p) => (
              <span class="kafka-badges">
                {p.replicas.map((r) => (
                  <Replica key={r.node} replica={r} leader={p.leader} />
                ))}
              </span>
            ),
          },
          { title: 'Start offset', numeric: true, wide: true, sort: (p) => big(p.start_offset), cell: (p) => amount(p.start_offset) },
          { title: 'End offset', numeric: true, wide: true, sort: (p) => big(p.end_offset), cell: (p) => amount(p.end_offset) },
          { title: 'Records', numeric: true, wide: true, sort: (p) => big(recordsOf(p)), cell: (p) => amount(recordsOf(p)) },
          { title: 'Size', numeric: true, wide: true, sort: (p) => big(p.size_bytes), cell: (p) => size(p.size_bytes) },
        ]}
      />
    </Card>
  )
}
