import { api } from '../../api/client'
import type { MQTTDetails } from '../../api/schema'
import { count } from '../../lib/format'
import { useSession } from '../../lib/session'
import { Button, Card, confirm, Empty, Table, Text, toast } from '../../ui'
import { explain } from './reasons'

function acknowledge() {
  return confirm({
    title: 'Acknowledge the losses?',
    body: 'This clears the list, and the findings about lost and refused MQTT messages. A later loss is reported again.',
    action: 'Acknowledge',
    run: async () => {
      await api('POST /mqtt/acknowledge', {})
      toast('Losses acknowledged')
    },
  })
}

export function Problems({ status, reload }: { status: MQTTDetails; reload: () => void }) {
  const { admin } = useSession()
  const clear = admin && <Button onClick={() => acknowledge().then(reload)}>Acknowledge</Button>
  return (
    <>
      <Card title="Lost messages" actions={clear} flush>
        <Table
          label="Lost messages"
          rows={status.losses ?? []}
          rowKey={(l) => `${l.reason} ${l.name}`}
          pageSize={10}
          empty={<Empty title="No client has lost acknowledged messages" />}
          columns={[
            { title: 'Client', grow: true, cell: (l) => <Text value={l.name} /> },
            { title: 'Reason', cell: (l) => l.reason },
            { title: 'Messages', numeric: true, cell: (l) => count(l.messages) },
          ]}
        />
      </Card>
      <Card title="Disconnects since the hub started" flush>
        <Table
          label="Disconnects"
          rows={status.disconnects ?? []}
          rowKey={(d) => d.reason}
          empty={<Empty title="No client has disconnected" />}
          columns={[
            { title: 'Reason', cell: (d) => d.reason },
            { title: 'Meaning', grow: true, wide: true, cell: (d) => explain(d.reason) },
            { title: 'Connections', numeric: true, cell: (d) => count(d.count) },
          ]}
        />
      </Card>
    </>
  )
}
