import { api } from '../../api/client'
import { useLoad } from '../../api/hooks'
import type { ClusterStatus, RebalanceStatus } from '../../api/schema'
import { capitalize, count, duration, plural } from '../../lib/format'
import { href } from '../../lib/router'
import { useSession } from '../../lib/session'
import { Badge, Button, Card, Empty, Load, Notice, Table, Text, Time, toast } from '../../ui'

/** Shows what the cluster does by itself: replica moves, and changes of membership. */
export function Rebalancing({ cluster }: { cluster: ClusterStatus }) {
  const { admin } = useSession()
  const available = cluster.kafka && cluster.quorum
  const query = useLoad(async (signal) => (available ? api('GET /rebalance', { signal }) : undefined), [available], 5000)
  const status = query.data
  async function setPaused(paused: boolean) {
    await api('PUT /rebalance', { body: { paused } })
    toast(paused ? 'Paused rebalancing' : 'Resumed rebalancing')
    query.reload()
  }
  const actions = status && (
    <>
      {status.paused && <Badge tone="warn">Paused</Badge>}
      {admin && (
        <Button small icon={status.paused ? 'play' : 'pause'} onClick={() => setPaused(!status.paused)}>
          {status.paused ? 'Resume' : 'Pause'}
        </Button>
      )}
    </>
  )
  const events = [...cluster.events, ...(status?.events ?? [])].sort((a, b) => Number(b.time_ms) - Number(a.time_ms))
  return (
    <>
      {available && (
        <Card
          flush
          title="Rebalancing"
          description="The cluster moves replicas to new nodes, and replaces those of lost nodes."
          actions={actions}
        >
          <Load query={query}>{(data) => data && <Moves status={data} />}</Load>
        </Card>
      )}
      {events.length > 0 && (
        <Card flush title="Recent automatic actions">
          <Table
            label="Recent automatic actions"
            rows={events}
            pageSize={10}
            rowKey={(e) => String(events.indexOf(e))}
            columns={[
              { title: 'Time', cell: (e) => <Time ms={e.time_ms} /> },
              {
                title: 'Action',
                grow: true,
                cell: (e) => (
                  <span class="wrap">
                    <Text value={capitalize(e.text)} />
                  </span>
                ),
              },
            ]}
          />
        </Card>
      )}
    </>
  )
}

function Moves({ status }: { status: RebalanceStatus }) {
  const nodes = (verb: string, ids: number[]) => (ids.length > 0 ? [`${verb} node ${ids.join(', ')}`] : [])
  const rows = [
    ...status.moving.map((m) => ({
      ...m,
      moving: true,
      detail: [...nodes('adding', m.adding), ...nodes('removing', m.removing)].join('; '),
    })),
    ...status.waiting.map((w) => ({ ...w, moving: false, detail: w.reason })),
  ]
  const more = status.moving_count + status.waiting_count - rows.length
  return (
    <>
      {status.absent.map((a) => (
        <Notice key={`${a.node} ${a.directory}`} tone="warn">
          <Text value={a.directory ? `Directory ${a.directory} of node ${a.node}` : `Node ${a.node}`} /> has been offline for{' '}
          {duration(a.away_seconds * 1000)}.{a.left_seconds > 0 && ` Its replicas are replaced in ${duration(a.left_seconds * 1000)}.`}
        </Notice>
      ))}
      <Table
        label="Replica moves"
        rows={rows}
        rowKey={(r) => `${r.moving} ${r.topic} ${r.partition}`}
        empty={<Empty title="No replicas need to move" />}
        columns={[
          { title: 'Topic', cell: (r) => <a href={href(['topics', r.topic])}>{r.topic}</a> },
          { title: 'Partition', numeric: true, cell: (r) => count(r.partition) },
          { title: 'State', cell: (r) => (r.moving ? <Badge tone="info">Moving</Badge> : <Badge>Waiting</Badge>) },
          { title: 'Replicas', wide: true, cell: (r) => r.replicas.join(', ') },
          { title: 'In sync', wide: true, cell: (r) => r.in_sync.join(', ') },
          {
            title: 'Detail',
            grow: true,
            cell: (r) => (
              <span class="wrap">
                <Text value={capitalize(r.detail)} />
              </span>
            ),
          },
        ]}
      />
      {more > 0 && <div class="pager">and {plural(more, 'more partition')}</div>}
    </>
  )
}
