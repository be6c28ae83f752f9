// Recovery from quorum loss, and rejoining. Both act on the node that serves the console.
import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import { useQuery } from '../../api/hooks'
import type { RecoveryNode, RecoveryPlan } from '../../api/schema'
import { capitalize } from '../../lib/format'
import { href } from '../../lib/router'
import { hostOf } from '../../setup/Machines'
import { Button, Card, Checkbox, confirm, Load, Message, Notice, Page, Text, toast } from '../../ui'

const nameOf = ({ node, host }: RecoveryNode) => `node ${node}${host && ` at ${host}`}`

function restarts() {
  toast('The node is restarting. Log in again when it asks you to.')
  location.hash = href(['recovery']) // the next steps follow the login
}

export function Recovery() {
  const plan = useQuery('GET /cluster/recovery', {}, 5000)
  return (
    <Page title="Recovery">
      <Load query={plan}>{(data) => (data.quorum ? <NextSteps plan={data} /> : <Repairs plan={data} />)}</Load>
    </Page>
  )
}

export function Repairs({ plan }: { plan: RecoveryPlan }) {
  return (
    <>
      {plan.fence && (
        <Notice tone="bad">
          <Message text={capitalize(plan.fence.replace(/ with `cairn [^`]*`/g, ''))} />
        </Notice>
      )}
      {!plan.rejoin_refusal && <Rejoin plan={plan} />}
      <Card title={`Recover the cluster from node ${plan.node}`}>
        {plan.recovery_refusal ? <Refusal plan={plan} /> : <Recover plan={plan} />}
      </Card>
    </>
  )
}

function Refusal({ plan: { recovery_refusal = '', newest } }: { plan: RecoveryPlan }) {
  const other = newest?.host && <a href={`//${hostOf(newest.host)}:${location.port}/ui/${href(['recovery'])}`}>Open node {newest.node}</a>
  return (
    <Notice action={other}>
      <Message text={capitalize(recovery_refusal)} />
    </Notice>
  )
}

function Recover({ plan }: { plan: RecoveryPlan }) {
  const [off, setOff] = useState<number[]>([])
  const recover = () =>
    confirm({
      title: `Continue with the data of node ${plan.node}?`,
      body: 'The node restarts as the only voter. A machine that returns later is fenced until it rejoins, and keeps its own data aside.',
      action: 'Recover and restart',
      typed: 'recover',
      run: () => api('POST /cluster/recovery', { body: { off } }).then(restarts),
    })
  return (
    <>
      <p>This is a last resort. If you can bring the other machines back, the cluster continues without a loss. A recovery may lose:</p>
      <ul class="steps">
        {plan.losses.map((loss) => (
          <li key={loss}>
            <Text value={loss} />
          </li>
        ))}
      </ul>
      {plan.rivals.length > 0 && <Notice tone="warn">A separate cluster keeps running on {plan.rivals.map(nameOf).join(' and ')}.</Notice>}
      {plan.absent.length > 0 && <p>Check each machine that does not respond. Behind a broken cable, it may still be serving clients.</p>}
      {plan.absent.map((absent) => (
        <Checkbox
          key={absent.node}
          label={`${capitalize(nameOf(absent))} is switched off`}
          checked={off.includes(absent.node)}
          onChange={(on) => setOff(on ? [...off, absent.node] : off.filter((node) => node !== absent.node))}
        />
      ))}
      <div class="inline">
        <Button kind="danger" disabled={plan.absent.some(({ node }) => !off.includes(node))} onClick={recover}>
          Recover
        </Button>
      </div>
    </>
  )
}

function Rejoin({ plan }: { plan: RecoveryPlan }) {
  const rejoin = () =>
    confirm({
      title: `Set the data of node ${plan.node} aside?`,
      body: 'What only this node has is set aside on its disk. Its records return only to partitions that have had no write since the recovery.',
      action: 'Rejoin and restart',
      typed: 'rejoin',
      run: () => api('POST /cluster/rejoin').then(restarts),
    })
  return (
    <Card title="Rejoin the other nodes">
      <p>A cluster is running on {plan.rivals.map(nameOf).join(' and ')}. This node can join it, and copy its data.</p>
      <div class="inline">
        <Button kind="primary" onClick={rejoin}>
          Rejoin
        </Button>
      </div>
    </Card>
  )
}

function NextSteps({ plan }: { plan: RecoveryPlan }) {
  return (
    <Card title="The cluster has a quorum">
      <p>After a recovery, take these steps:</p>
      <ol class="steps">
        {plan.absent.length > 0 && (
          <>
            <li>Switch on each absent machine that still works: {plan.absent.map(nameOf).join(', ')}. It rejoins by itself.</li>
            <li>
              Remove or replace the others on the page <a href={href(['nodes'])}>Nodes</a>. Until then, topics may refuse writes.
            </li>
          </>
        )}
        <li>
          If the page <a href={href(['topics'])}>Topics</a> shows partitions without a leader, recover them there.
        </li>
        <li>If a topic has an explicit replication factor, lower it or add nodes.</li>
        <li>Repeat any eviction, password change or secret rotation that this node has missed.</li>
        <li>If you have audited topics, give them new origins before producers resume.</li>
      </ol>
    </Card>
  )
}
