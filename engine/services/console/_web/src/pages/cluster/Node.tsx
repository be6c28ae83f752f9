import { useQuery } from '../../api/hooks'
import type { ClusterNode, NodeMachine } from '../../api/schema'
import { bytes, count, duration, missing, seconds, words } from '../../lib/format'
import { href, type PageProps } from '../../lib/router'
import { Card, Empty, Facts, Load, Meter, Notice, Page, Table, Tabs, Text } from '../../ui'
import { serviceListeners } from '../security/protection'
import { SettingsEditor } from './BrokerSettings'
import { celsius, Metrics, useHistory } from './Metrics'
import { NodeState, usedOf } from './NodeTable'

export function Node({ params }: PageProps) {
  const cluster = useQuery('GET /cluster', {}, 5000)
  const id = Number(params.node)
  const node = cluster.data?.nodes.find((n) => n.id === id)
  const tab = params.tab === 'settings' ? 'settings' : 'machine'
  const tabs = [
    { id: 'machine', label: 'Machine', href: href(['nodes', id]) },
    { id: 'settings', label: 'Broker settings', href: href(['nodes', id, 'settings']) },
  ]
  function content() {
    if (!node) return <Empty icon="search" title="The cluster has no such node" />
    if (!node.alive) {
      return (
        <Notice tone="bad" title={`Node ${id} is unreachable`}>
          Start it, or check its network connection to the other nodes. Its address is <Text value={node.address ?? 'unknown'} />.
        </Notice>
      )
    }
    return (
      <>
        {cluster.data?.kafka && <Tabs label="Node" current={tab} tabs={tabs} />}
        {tab === 'settings' ? <SettingsEditor node={id} /> : <Machine node={node} />}
      </>
    )
  }
  return (
    <Page
      title={`Node ${params.node}`}
      crumbs={[['Nodes', href(['nodes'])]]}
      badge={node && <NodeState node={node} quorum={cluster.data?.quorum} />}
    >
      <Load query={cluster}>{content}</Load>
    </Page>
  )
}

function Machine({ node }: { node: ClusterNode }) {
  const machine = useQuery('GET /machine', { query: { node: node.id } }, 10_000)
  const history = useHistory([node.id])
  const security = useQuery('GET /security', {}, 30_000).data?.nodes.find((n) => n.id === node.id)
  const s = node.summary
  const ahead = Number(s?.clock_ahead_ms)
  const offset = Math.abs(ahead) >= 1000 ? `, ${duration(Math.abs(ahead))} ${ahead > 0 ? 'ahead' : 'behind'}` : ''
  return (
    <>
      {machine.data?.under_voltage && <Notice tone="bad">The supply voltage is too low. Use a stronger power supply.</Notice>}
      <div class="grid">
        <Card title="Membership">
          <Facts
            items={[
              ['Role', node.role === 'participant' ? 'Voter' : words(node.role)],
              ['Version', node.version ?? missing],
              node.behind && ['Raft entries behind', count(node.behind)],
              s && ['Replicas', `${count(s.replicas)}, leader of ${count(s.leaders)}`],
              s?.needed_by && ['Needed by', s.needed_by],
              s && ['Clock', (s.clock_synchronised ? 'Synchronized' : 'Not synchronized') + offset],
            ]}
          />
        </Card>
        <Card title="Listeners">
          <Facts
            items={[
              s?.kafka && ['Kafka', s.kafka],
              s?.zookeeper && ['ZooKeeper', s.zookeeper],
              s?.http && ['HTTP', s.http],
              ...serviceListeners(security?.listeners ?? []),
              node.address && ['Other nodes', node.address],
            ]}
          />
        </Card>
        {machine.data && <Resources machine={machine.data} />}
      </div>
      <Load query={machine}>{(data) => <Storage machine={data} />}</Load>
      <Metrics history={history} />
    </>
  )
}

function Resources({ machine: m }: { machine: NodeMachine }) {
  return (
    <Card title="Memory and temperature">
      <Facts
        items={[
          ['Used by cairn', bytes(m.memory_own_bytes)],
          ['Available', `${bytes(m.memory_available_bytes)} of ${bytes(m.memory_total_bytes)}`],
          m.memory_limit_bytes && ['Limit', bytes(m.memory_limit_bytes)],
          m.sensors.length === 0 && ['Temperature', 'No sensor'],
          ...m.sensors.map(
            (s) =>
              [s.name, celsius(s.celsius) + (s.throttles_at_celsius ? `, throttles at ${celsius(s.throttles_at_celsius)}` : '')] as const,
          ),
        ]}
      />
    </Card>
  )
}

function Storage({ machine }: { machine: NodeMachine }) {
  return (
    <>
      <Card flush title="Disks">
        <Table
          label="Disks"
          rows={machine.disks}
          rowKey={(d) => d.path}
          empty={<Empty title="The node has not measured its disks yet" />}
          columns={[
            {
              title: 'Path',
              grow: true,
              cell: (d) => (
                <span class="mono">
                  <Text value={d.path} />
                </span>
              ),
            },
            { title: 'Used', cell: (d) => <Meter label="Disk used" value={usedOf(d)} /> },
            { title: 'Free', numeric: true, cell: (d) => bytes(d.free_bytes) },
            { title: 'Size', numeric: true, wide: true, cell: (d) => bytes(d.total_bytes) },
            { title: 'Flush latency', numeric: true, wide: true, cell: (d) => (d.flush_seconds ? seconds(d.flush_seconds) : missing) },
          ]}
        />
      </Card>
      {machine.flash.length > 0 && (
        <Card flush title="Flash">
          <Table
            label="Flash"
            rows={machine.flash}
            rowKey={(f) => f.name}
            columns={[
              { title: 'Device', grow: true, cell: (f) => <Text value={`${f.name} (${f.kind})`} /> },
              {
                title: 'Wear',
                cell: (f) => (f.life_used_percent ? <Meter label="Flash wear" value={f.life_used_percent / 100} /> : 'Not reported'),
              },
              { title: 'Life left', numeric: true, cell: (f) => (f.life_left_seconds ? duration(f.life_left_seconds * 1000) : missing) },
              { title: 'Written per day', numeric: true, wide: true, cell: (f) => bytes(f.written_bytes_per_day) },
              { title: 'Spare blocks', wide: true, cell: (f) => words(f.spare ?? missing) },
            ]}
          />
        </Card>
      )}
    </>
  )
}
