import { all, api, download } from '../../api/client'
import { useLoad } from '../../api/hooks'
import type { StrayLog } from '../../api/schema'
import { bytes } from '../../lib/format'
import { useSession } from '../../lib/session'
import { Card, confirm, Empty, Load, Menu, Table, Text } from '../../ui'

const reasons: Record<string, string> = {
  orphan: 'The cluster no longer has the partition',
  trimmed: 'The leader deleted the next records',
  diverged: 'The leader lacked these records',
}

const partitionOf = (log: StrayLog) => `${log.topic}-${log.partition}`

/** Lists the logs that the console's node has set aside. */
export function Strays() {
  const { node } = useSession()
  const query = useLoad((signal) => all('GET /stray-logs', { signal }), [], 10_000)
  const fetchRecords = (log: StrayLog) =>
    download('GET /stray-logs/{name}/records', { path: { name: log.name } }, `${partitionOf(log)}.jsonl`)
  const remove = (log: StrayLog) =>
    confirm({
      title: `Delete this log of ${partitionOf(log)}?`,
      body: 'It may be the last copy of its records. Download them first if you need them.',
      action: 'Delete log',
      typed: log.topic,
      run: () => api('DELETE /stray-logs/{name}', { path: { name: log.name } }).then(query.reload),
    })
  const menu = (log: StrayLog) => (
    <Menu
      label={`Actions for ${partitionOf(log)}`}
      items={[
        { label: 'Download records', onSelect: () => fetchRecords(log) },
        { label: 'Delete', danger: true, onSelect: () => remove(log) },
      ]}
    />
  )
  return (
    <Card flush title="Logs set aside" description={`Records on node ${node} that clients cannot read. Each node's console lists its own.`}>
      <Load query={query}>
        {(logs) => (
          <Table
            label="Logs set aside"
            rows={logs}
            rowKey={(log) => log.name}
            empty={<Empty title="This node has set no log aside" />}
            columns={[
              { title: 'Partition', grow: true, cell: (log) => <Text value={partitionOf(log)} /> },
              { title: 'Reason', wide: true, cell: (log) => reasons[log.reason ?? ''] ?? 'No replica uses it' },
              { title: 'Size', numeric: true, cell: (log) => bytes(log.bytes) },
              { title: 'Actions', actions: true, cell: menu },
            ]}
          />
        )}
      </Load>
    </Card>
  )
}
