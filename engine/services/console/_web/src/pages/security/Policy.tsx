import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import { useQuery } from '../../api/hooks'
import type { ListenerSecurity, SecurityStatus } from '../../api/schema'
import { capitalize, missing } from '../../lib/format'
import { href } from '../../lib/router'
import { useSession } from '../../lib/session'
import { Badge, Button, Card, confirm, Load, Menu, Message, Notice, Page, Table, Text } from '../../ui'
import { Authority } from './Authority'
import { EnablePolicy, report } from './EnablePolicy'
import { EndInherited, Inherited } from './Inherited'
import { listOf, onNetwork, openServices, portName, stageOf } from './protection'

const refreshMs = 10_000

const stages = {
  off: { tone: 'neutral', label: 'Off', action: 'Enable policy' },
  transition: { tone: 'warn', label: 'In transition', action: 'End transition' },
  required: { tone: 'ok', label: 'Enabled', action: 'Change policy' },
} as const

export function Policy() {
  const status = useQuery('GET /security', {}, refreshMs)
  const [enabling, setEnabling] = useState(false)
  const [ending, setEnding] = useState(false)
  const stage = stageOf(status.data?.policy)
  const disable = () =>
    confirm({
      title: 'Disable the security policy?',
      body: 'Clients on other machines still need TLS, a login and an ACL, unless a port was opened for them. Users and ACLs are kept.',
      action: 'Disable policy',
      run: () => api('DELETE /security/policy').then(report).finally(status.reload),
    })
  const { admin } = useSession()
  const actions = admin && status.data && (
    <>
      <Button kind={stage === 'required' ? undefined : 'primary'} icon="lock" onClick={() => setEnabling(true)}>
        {stages[stage].action}
      </Button>
      {stage !== 'off' && <Menu label="More actions" items={[{ label: 'Disable policy', danger: true, onSelect: disable }]} />}
    </>
  )
  return (
    <Page
      title="Security policy"
      description="By default, clients on other machines need TLS, a login and an ACL. The policy extends that to loopback and to every open port."
      badge={status.data && <Badge tone={stages[stage].tone}>{stages[stage].label}</Badge>}
      actions={actions}
    >
      {status.data && <Inherited status={status.data} admin={admin} onChange={status.reload} onEnd={() => setEnding(true)} />}
      <Load query={status}>{(data) => <Ports status={data} />}</Load>
      {admin && status.data && <Authority rotating={status.data.findings.some((f) => f.code === 'ca-rotating')} onChange={status.reload} />}
      {enabling && <EnablePolicy current={status.data?.policy} onChange={status.reload} onClose={() => setEnabling(false)} />}
      {ending && <EndInherited onChange={status.reload} onClose={() => setEnding(false)} />}
    </Page>
  )
}

const modes: Record<string, preact.JSX.Element> = {
  off: <Badge tone="warn">Off</Badge>,
  transition: <Badge tone="warn">Transition</Badge>,
  required: <Badge tone="ok">Required</Badge>,
}

/** A requirement that is off is no cause for a warning on loopback. */
function modeOf(l: ListenerSecurity, mode = '') {
  if (mode === 'off' && !onNetwork(l)) return <Badge>Off</Badge>
  return modes[mode] ?? <Badge>Unknown</Badge>
}

const openText = (services: string[]) =>
  `${listOf(services)} ${services.length === 1 ? 'accepts' : 'accept'} clients on other machines without a login.`

function Ports({ status }: { status: SecurityStatus }) {
  const open = openServices(status)
  const between = status.node_port_authentication
  return (
    <>
      {open.length > 0 && <Notice tone="warn">{openText(open)}</Notice>}
      {status.findings
        .filter((f) => f.grade !== 'ok')
        .map((f) => (
          <Notice key={f.text} tone={f.grade === 'bad' ? 'bad' : 'info'}>
            <Message text={capitalize(f.text)} />
          </Notice>
        ))}
      {status.nodes.map((node) => (
        <Card
          key={node.id}
          flush
          title={`Node ${node.id}`}
          description={[
            node.state === 'offline' && 'It is offline. ',
            node.state === 'silent' && 'It has not reported its settings. ',
            node.allow_everyone && 'It allows everyone access to Kafka resources without ACLs. ',
            node.skips_znode_acls && 'It skips the ACLs of znodes.',
          ]
            .filter(Boolean)
            .join('')}
        >
          <Table
            label={`Ports of node ${node.id}`}
            rows={node.listeners}
            rowKey={(l) => `${portName(l)} ${l.address}`}
            columns={[
              {
                title: 'Port',
                grow: true,
                cell: (l) => (
                  <span class="wrap">
                    <Text value={portName(l)} /> <span class="muted wide">{l.address}</span>
                  </span>
                ),
              },
              { title: 'Login', cell: (l) => modeOf(l, l.authentication) },
              { title: 'TLS', cell: (l) => modeOf(l, l.tls) },
              { title: 'ACLs', cell: (l) => (['kafka', 'mqtt'].includes(l.service) ? modeOf(l, l.acls ?? node.acls) : missing) },
            ]}
          />
        </Card>
      ))}
      <p class="muted">
        {between && `The nodes ${between === 'required' ? '' : 'do not '}authenticate each other. `}A port on the network is shown as other
        machines see it. HTTP needs no TLS on a node's own machine, and its Unix socket needs no login.
      </p>
    </>
  )
}

/** Tells an admin that users alone do not protect all ports. */
export function OpenPortsHint() {
  const { data } = useQuery('GET /security', {}, refreshMs)
  const open = data ? openServices(data) : []
  if (open.length === 0) return null
  return (
    <Notice tone="warn">
      {openText(open)} To require one, enable the <a href={href(['security'])}>security policy</a>.
    </Notice>
  )
}
