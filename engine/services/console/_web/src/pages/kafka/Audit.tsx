import { api, save } from '../../api/client'
import { useAction, useQuery } from '../../api/hooks'
import type { AuditPartition } from '../../api/schema'
import { count, plural } from '../../lib/format'
import { href } from '../../lib/router'
import { useSession } from '../../lib/session'
import { Badge, Button, Card, Code, confirm, Empty, ErrorNotice, Load, Notice, Table, Time, toast } from '../../ui'
import { refreshMs } from './parts'

function History({ of }: { of: AuditPartition }) {
  const reason = of.previous?.reason
  if (reason === 'truncated' || reason === 'changed') return <Badge tone="bad">{`Log was ${reason}`}</Badge>
  if (of.trimmed !== '0') return <Badge tone="warn">{`Trimmed by ${count(of.trimmed)}`}</Badge>
  return reason ? <Badge tone="info">Restored</Badge> : <Badge tone="neutral">Continuous</Badge>
}

/** Shows a topic's latest checkpoints. It verifies nothing, because the node that it would check serves this page. */
export function Audit({ topic }: { topic: string }) {
  const query = useQuery('GET /topics/{topic}/audit', { path: { topic } }, refreshMs)
  const download = useAction(async (sign: boolean) => {
    const state = await api(sign ? 'POST /topics/{topic}/audit' : 'GET /topics/{topic}/audit', { path: { topic } })
    save(state.partitions.map((p) => p.checkpoint).join(''), `${topic}.checkpoints`)
    query.reload()
  })
  const { admin } = useSession()
  const startOrigins = () =>
    confirm({
      title: 'Start new origins for all audited topics?',
      body: 'Do this after a recovery from quorum loss or a restored disk, before producers resume, so that no origin gets a second history. Each trail keeps its tree.',
      action: 'Start new origins',
      run: async () => {
        const { trails } = await api('POST /audit/origins')
        toast(`Started a new origin for ${plural(trails, 'audit trail')}`)
        query.reload()
      },
    })
  return (
    <Load query={query}>
      {({ enabled, key, partitions }) =>
        !enabled && partitions.length === 0 ? (
          <Empty icon="shield" title="This topic is not audited">
            Set cairn.audit=true in its <a href={href(['topics', topic, 'settings'], { setting: 'cairn.audit' })}>settings</a> to have its
            records signed.
          </Empty>
        ) : (
          <>
            {!enabled && <Notice tone="warn">Auditing is turned off, so new records are not signed.</Notice>}
            <ErrorNotice error={download.error} />
            <Card
              flush
              title="Latest checkpoints"
              description="Only a checkpoint that is kept away from the cluster can reveal a rewrite."
              actions={
                <>
                  {admin && <Button onClick={startOrigins}>Start new origins</Button>}
                  <Button icon="download" busy={download.busy} onClick={() => download.run(enabled)}>
                    Download checkpoints
                  </Button>
                </>
              }
            >
              <Table
                label="Checkpoints"
                rows={partitions}
                rowKey={(p) => String(p.partition)}
                empty={<Empty title="No checkpoint yet" />}
                detail={(p) => <Code label={`Checkpoint of partition ${p.partition}`} value={p.checkpoint} />}
                columns={[
                  { title: 'Partition', numeric: true, cell: (p) => p.partition },
                  { title: 'Signed records', numeric: true, cell: (p) => count(p.size) },
                  { title: 'Start offset', numeric: true, wide: true, cell: (p) => count(p.start_offset) },
                  { title: 'End offset', numeric: true, wide: true, cell: (p) => count(p.offset) },
                  { title: 'Signed', wide: true, cell: (p) => <Time ms={p.signed_ms} /> },
                  { title: 'History', grow: true, cell: (p) => <History of={p} /> },
                ]}
              />
            </Card>
            {key && (
              <Card title="Verify" description="This page does not check the records. Run this command on your own machine.">
                <Code label="Command" value={`cairn audit verify ${topic} --checkpoints ${topic}.checkpoints \\\n  --key ${key}`} />
              </Card>
            )}
          </>
        )
      }
    </Load>
  )
}
