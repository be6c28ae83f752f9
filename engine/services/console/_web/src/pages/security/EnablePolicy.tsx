import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import { useLoad } from '../../api/hooks'
import type { RefusedClient, SecurityChange, SecurityPolicy } from '../../api/schema'
import { capitalize, duration, plural } from '../../lib/format'
import { href } from '../../lib/router'
import { useSession } from '../../lib/session'
import { Checkbox, FormDialog, Load, Notice, Select, Table, Text, toast } from '../../ui'
import { serviceName, stageOf } from './protection'

const nodeList = (ids: number[]) => `${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')}`

/** Announces an applied change. */
export function reportApplied(done: string, { unconfirmed }: SecurityChange) {
  toast(unconfirmed.length > 0 ? `${done}, but there is no confirmation from ${nodeList(unconfirmed)} yet` : done)
}

/** Announces an applied policy. */
export function report(change: SecurityChange) {
  const done = { off: 'Disabled the policy', transition: 'Started the transition', required: 'Enabled the policy' }
  reportApplied(done[stageOf(change.policy)], change)
}

type Props = { current?: SecurityPolicy; onChange: () => void; onClose: () => void }

/** Shows what a policy would do, and applies it. */
export function EnablePolicy({ current, onChange, onClose }: Props) {
  const stage = stageOf(current)
  const initial = (name: 'authentication' | 'tls' | 'acls') => stage === 'off' || current?.[name] !== 'off'
  const [wanted, setWanted] = useState({ authentication: initial('authentication'), tls: initial('tls'), acls: initial('acls') })
  const [handling, setHandling] = useState<'transition' | 'force'>('transition')
  const body = {
    no_authentication: !wanted.authentication,
    no_tls: !wanted.tls,
    no_acls: !wanted.acls,
    open_node_port: current?.open_node_port,
  }
  const noUsers = useSession().method === 'anonymous' // the policy would end this caller's access
  const possible = !noUsers && Object.values(wanted).includes(true)
  const plan = useLoad(
    async (signal) => (possible ? api('PUT /security/policy', { body: { ...body, dry_run: true }, signal }) : null),
    [body],
  )
  const refuses = !!plan.data?.refused.length
  const way = refuses ? handling : undefined
  async function submit() {
    const change = await api('PUT /security/policy', { body: { ...body, transition: way === 'transition', force: way === 'force' } })
    if (!change.applied) {
      plan.reload()
      throw new Error('nothing was changed, because the policy would now refuse the listed clients')
    }
    report(change)
    onChange()
  }
  const requirement = (name: keyof typeof wanted, label: string, hint: string) => (
    <Checkbox label={label} hint={hint} checked={wanted[name]} onChange={(on) => setWanted({ ...wanted, [name]: on })} />
  )
  const transition = stage === 'transition' ? 'Continue transition' : 'Start transition'
  return (
    <FormDialog
      wide
      title="Enable the security policy"
      submit={way === 'transition' ? transition : way === 'force' ? 'Enable and disconnect' : 'Enable'}
      danger={way === 'force'}
      disabled={plan.loading || !plan.data}
      onClose={onClose}
      onSubmit={submit}
    >
      {requirement('authentication', 'Require authentication', 'Clients log in with a password or a certificate.')}
      {requirement('tls', 'Require TLS', "Clients must trust the cluster's CA. Addresses stay the same.")}
      {requirement('acls', 'Enforce ACLs', 'Users other than admins may do only what an ACL allows.')}
      {noUsers && (
        <Notice tone="warn">
          The policy needs an admin. Log in, or create one under <a href={href(['users'])}>Users</a> first.
        </Notice>
      )}
      {possible && <Load query={plan}>{(change) => change && <Plan subject="The policy" change={change} />}</Load>}
      {refuses && (
        <Select
          label="These clients"
          value={handling}
          onChange={setHandling}
          options={[
            ['transition', 'Keep serving them during a transition'],
            ['force', 'Disconnect them now'],
          ]}
          hint={
            handling === 'transition' &&
            'The policy protects nothing until you end the transition. Give each client a user, ACLs and new settings first.'
          }
        />
      )}
    </FormDialog>
  )
}

const identity = (c: RefusedClient) => [c.client_id, c.user && `user ${c.user}`, c.address].filter(Boolean).join(', ')

/** Lists the clients that a change would refuse. */
export function Plan({ subject, change }: { subject: string; change: SecurityChange }) {
  const { refused, omitted = 0, offline, secured_node_port } = change
  return (
    <>
      <Notice tone={refused.length > 0 ? 'warn' : 'ok'}>
        {refused.length > 0
          ? `${subject} would refuse ${plural(refused.length + omitted, 'client')}.`
          : `${subject} refuses no known client.`}
        {omitted > 0 && ` The list leaves out ${omitted}.`}
        {offline.length > 0 && ` The clients of offline ${nodeList(offline)} are unknown.`}
        {secured_node_port && ' The nodes will also authenticate each other.'}
      </Notice>
      {refused.length > 0 && (
        <Table
          label="Refused clients"
          rows={refused.map((c, i) => ({ ...c, id: String(i) }))}
          rowKey={(c) => c.id}
          pageSize={5}
          columns={[
            { title: 'Port', wide: true, cell: (c) => `${serviceName(c.service)}, node ${c.node}` },
            { title: 'Client', cell: (c) => <Wrapped text={identity(c)} /> },
            { title: 'Connected', wide: true, cell: (c) => (c.connections > 0 ? 'Now' : `${duration(1000 * (c.idle_seconds ?? 0))} ago`) },
            { title: 'Reason', cell: (c) => <Wrapped text={capitalize(c.reason)} /> },
          ]}
        />
      )}
    </>
  )
}

const Wrapped = ({ text }: { text: string }) => (
  <span class="wrap">
    <Text value={text} />
  </span>
)
