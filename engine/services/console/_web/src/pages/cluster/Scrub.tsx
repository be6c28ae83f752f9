import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import { useQuery } from '../../api/hooks'
import type { DamagedFile, NodeScrub, ScrubRequest } from '../../api/schema'
import { bytes, capitalize, count, missing, plural, words } from '../../lib/format'
import { useSession } from '../../lib/session'
import {
  Badge,
  Button,
  Card,
  confirm,
  Empty,
  Facts,
  FormDialog,
  Load,
  Message,
  Notice,
  Page,
  Table,
  Text,
  TextField,
  Time,
  toast,
} from '../../ui'
import { topicOf, verdict } from './damage'
import { useFindings } from './findings'
import { Strays } from './Strays'

/** Sends a request to all nodes, and fails if one has not taken it. */
async function request(body: ScrubRequest) {
  const { nodes } = await api('POST /scrub', { body })
  const failed = nodes.filter((n) => n.error)
  if (failed.length === 0) return
  const others = failed.length < nodes.length ? '; the other nodes have taken the request' : ''
  throw new Error(failed.map((n) => `node ${n.node}: ${n.error}`).join('; ') + others)
}

export function Scrub() {
  const status = useQuery('GET /scrub', {}, 2000)
  const [starting, setStarting] = useState(false)
  const { admin } = useSession()
  const start = admin && (
    <Button kind="primary" icon="play" onClick={() => setStarting(true)}>
      Start scrub
    </Button>
  )
  return (
    <Page title="Scrub" description="A scrub verifies all stored data, and repairs corruption from an intact copy." actions={start}>
      {admin && <LostWrites />}
      <Load query={status}>
        {({ nodes }) => (
          <>
            <Progress nodes={nodes} />
            <Damage nodes={nodes} onChange={status.reload} />
          </>
        )}
      </Load>
      {admin && <Strays />}
      {starting && <Start onStarted={status.reload} onClose={() => setStarting(false)} />}
    </Page>
  )
}

function LostWrites() {
  const { found, reload } = useFindings(/^(raft-log-rolled-back|znode-writes-(lost|unconfirmed))$/)
  if (found.length === 0) return null
  const clear = () =>
    confirm({
      title: 'Clear the reports of lost znode writes?',
      body: 'This restores nothing. First check recent changes to topics, users and ACLs, and repeat those that are missing.',
      action: 'Accept the loss',
      run: () => request({ accept_loss: true, znodes: true }).finally(reload),
    })
  return (
    <Notice
      tone="warn"
      action={
        <Button small onClick={clear}>
          Clear reports
        </Button>
      }
    >
      The overview has {plural(found.length, 'report')} of znode writes that may be lost.
    </Notice>
  )
}

function Start({ onStarted, onClose }: { onStarted: () => void; onClose: () => void }) {
  const [topic, setTopic] = useState('')
  const topics = useQuery('GET /topics', {}).data?.items.map((t) => t.name)
  async function submit() {
    await request({ topic: topic.trim() || undefined }).finally(onStarted)
    toast('Started the scrub')
  }
  return (
    <FormDialog title="Start a scrub" submit="Start" onClose={onClose} onSubmit={submit}>
      <p>Every node reads its stored data, and keeps serving clients.</p>
      <TextField label="Topic" placeholder="All files" suggestions={topics} value={topic} onInput={setTopic} />
    </FormDialog>
  )
}

function State({ node: n }: { node: NodeScrub }) {
  if (n.error) return <Badge tone="bad">Unknown</Badge>
  return n.running ? <Badge tone="info">{n.requested ? 'Running' : 'Scheduled run'}</Badge> : <Badge>Idle</Badge>
}

function Progress({ nodes }: { nodes: NodeScrub[] }) {
  const verified = (n: NodeScrub) => (n.running ? `${bytes(n.bytes)} of ${bytes(n.bytes_total)}` : bytes(n.bytes))
  const completed = ({ completed_ms: ms }: NodeScrub) => (ms ? <Time stacked ms={ms} /> : <span class="muted">Never</span>)
  return (
    <>
      {nodes.map(
        (n) =>
          (n.error || n.skipped_partitions > 0) && (
            <Notice key={n.node} tone="warn" title={`Node ${n.node}`}>
              <Message
                text={capitalize(n.error ?? `the scrub has skipped ${plural(n.skipped_partitions, 'offline or corrupt partition')}.`)}
              />
            </Notice>
          ),
      )}
      <Card flush>
        <Table
          label="Scrub progress"
          rows={nodes}
          rowKey={(n) => String(n.node)}
          columns={[
            { title: 'Node', cell: (n) => `Node ${n.node}` },
            { title: 'State', cell: (n) => <State node={n} /> },
            { title: 'Verified', cell: (n) => (n.error ? missing : verified(n)) },
            { title: 'Last full scrub', cell: (n) => (n.error ? missing : completed(n)) },
          ]}
        />
      </Card>
    </>
  )
}

const tones = { repairing: 'info', waiting: 'warn', repaired: 'ok', lost: 'bad', unrepairable: 'bad' } as const

type NodeFile = DamagedFile & { node: number; id: string }

function Damage({ nodes, onChange }: { nodes: NodeScrub[]; onChange: () => void }) {
  const { admin } = useSession()
  const files = nodes.flatMap(({ node, damage }) => damage.map((f, i) => ({ ...f, node, id: `${node} ${i} ${f.path}` })))
  const omitted = nodes.reduce((sum, n) => sum + (n.omitted ?? 0), 0)
  const { title, complete } = verdict(nodes)
  const acceptLoss = (topic: string) =>
    confirm({
      title: `Accept the loss in ${topic}?`,
      body: 'This permanently discards the corrupt records for which no reachable replica has an intact copy. Start any offline node first, because it may have one.',
      action: 'Discard records',
      typed: topic,
      run: () => request({ topic, accept_loss: true }).finally(onChange),
    })
  const detail = (f: NodeFile) => (
    <div class="stack">
      <Facts
        items={[
          ['File', f.path],
          f.position !== '0' && ['Position', `Byte ${count(f.position)}`],
          ['Cause', capitalize(f.cause)],
          f.detail && ['Details', <Message key="detail" text={capitalize(f.detail)} />],
        ]}
      />
      {admin && f.partition && f.state !== 'repaired' && f.state !== 'repairing' && (
        <div class="inline">
          <Button onClick={() => acceptLoss(topicOf(f))}>Accept the loss</Button>
        </div>
      )}
    </div>
  )
  return (
    <Card flush title="Corruption" description={omitted > 0 && `The list leaves out ${plural(omitted, 'further file')}.`}>
      <Table
        label="Corrupt files"
        rows={files}
        rowKey={(f) => f.id}
        detail={detail}
        empty={
          <Empty icon={complete ? 'ok' : 'info'} title={title}>
            {!complete && 'No corruption is known, but data that has not been read may have some.'}
          </Empty>
        }
        columns={[
          { title: 'Node', cell: (f) => `Node ${f.node}` },
          { title: 'State', cell: (f) => <Badge tone={tones[f.state]}>{words(f.state)}</Badge> },
          { title: 'Partition or file', grow: true, cell: (f) => <Text value={f.partition ?? f.path} /> },
        ]}
      />
    </Card>
  )
}
