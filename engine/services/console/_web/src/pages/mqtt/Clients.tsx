import { api } from '../../api/client'
import { usePages, useQuery } from '../../api/hooks'
import type { MQTTClient } from '../../api/schema'
import { count, dateTime, unread } from '../../lib/format'
import { useParam } from '../../lib/router'
import { useSession } from '../../lib/session'
import { visible } from '../../lib/text'
import { Badge, Card, Checkbox, confirm, Empty, Facts, Load, Menu, SearchField, Table, Text, Toolbar, toast } from '../../ui'
import { none, refreshMs } from '../kafka/parts'
import { explain } from './reasons'

function disconnect({ id, queued }: MQTTClient, session: boolean) {
  return confirm({
    title: session ? `Delete the session of ${id}${unread(queued, 'message')}?` : `Disconnect ${id}?`,
    body: session
      ? 'This disconnects the client, and deletes its subscriptions and queued messages. It cannot be undone.'
      : 'This triggers its will, if it has one. The client may connect again.',
    action: session ? 'Delete session' : 'Disconnect',
    run: async () => {
      await api('DELETE /mqtt/clients', { query: { id, session } })
      toast(session ? 'Session deleted' : 'Client disconnected')
    },
  })
}

export function Clients() {
  const { admin } = useSession()
  const [search, setSearch] = useParam('search')
  const [connected, setConnected] = useParam('connected')
  const [gone, setGone] = useParam('gone')
  const pages = usePages('GET /mqtt/clients', { query: { search, connected: connected !== '', gone: gone !== '' } }, refreshMs)
  const menu = (c: MQTTClient) => [
    c.connected && { label: 'Disconnect', onSelect: () => disconnect(c, false).then(pages.reload) },
    { label: 'Delete session', danger: true, onSelect: () => disconnect(c, true).then(pages.reload) },
  ]
  return (
    <>
      <Toolbar>
        <SearchField label="Filter client IDs" value={search} onInput={setSearch} />
        <Checkbox label="Connected only" checked={connected !== ''} onChange={(on) => setConnected(on ? '1' : '')} />
        <Checkbox label="Include ended sessions" checked={gone !== ''} onChange={(on) => setGone(on ? '1' : '')} />
      </Toolbar>
      <Load query={pages}>
        {({ items }) => (
          <Card flush>
            <Table
              label="MQTT clients"
              rows={items}
              rowKey={(c) => c.id}
              pages={search || gone ? { ...pages, total: undefined } : pages} // the node does not count matches
              detail={(c) => <Session client={c} />}
              empty={<Empty title={search || connected ? 'No client matches' : 'No clients'} />}
              columns={[
                { title: 'Client ID', grow: true, cell: (c) => <Text value={c.id} /> },
                {
                  title: 'State',
                  cell: (c) => (c.connected ? <Badge tone="ok">Connected</Badge> : <Badge>{c.gone ? 'Gone' : 'Offline'}</Badge>),
                },
                { title: 'User', wide: true, cell: (c) => <span class="kafka-key">{c.user ? <Text value={c.user} /> : none}</span> },
                { title: 'Address', wide: true, cell: (c) => c.address ?? none },
                { title: 'Connected at', wide: true, cell: (c) => (c.connected_ms ? dateTime(c.connected_ms) : none) },
                { title: 'Last disconnect', wide: true, cell: (c) => c.disconnect_reason ?? none },
                { title: 'Queued', numeric: true, wide: true, cell: (c) => count(c.queued) },
                {
                  title: 'Dropped',
                  numeric: true,
                  wide: true,
                  cell: (c) => <span class={c.dropped === '0' ? undefined : 'warn'}>{count(c.dropped)}</span>,
                },
                admin && {
                  title: 'Actions',
                  actions: true,
                  cell: (c) => !c.gone && <Menu label={`Actions for ${visible(c.id)}`} items={menu(c)} />,
                },
              ]}
            />
          </Card>
        )}
      </Load>
    </>
  )
}

function Session({ client: c }: { client: MQTTClient }) {
  // The list has only the first subscriptions of each client.
  const whole = useQuery('GET /mqtt/clients', { query: { id: c.id } }, refreshMs)
  return (
    <div class="kafka-record">
      <div>
        <Load query={whole}>
          {({ items }) => (
            <Table
              label={`Subscriptions of ${visible(c.id)}`}
              rows={items[0]?.subscriptions ?? []}
              rowKey={(s) => s.filter}
              pageSize={10}
              empty={<p class="muted">No subscriptions</p>}
              columns={[
                {
                  title: 'Subscription',
                  grow: true,
                  cell: (s) => (
                    <span class="mono wrap">
                      <Text value={s.filter} />
                    </span>
                  ),
                },
                { title: 'QoS', numeric: true, cell: (s) => s.qos },
              ]}
            />
          )}
        </Load>
      </div>
      <Facts
        items={[
          ['Client ID', c.id],
          ['User', c.user ?? 'No login'],
          ['Session', c.gone ? 'Ended' : c.persistent ? 'Persistent' : 'Ends with the connection'],
          c.version && ['Protocol', `MQTT ${c.version}`],
          c.connected && ['Connection', `From ${c.address} to node ${c.node}`],
          !c.connected && c.address && ['Last connection', `From ${c.address}`],
          c.connected_ms && ['Connected at', dateTime(c.connected_ms)],
          !c.gone && ['Keep-alive', c.keep_alive_seconds ? `${c.keep_alive_seconds} s` : 'None'],
          c.disconnected_ms && ['Last disconnect', `${dateTime(c.disconnected_ms)}: ${explain(c.disconnect_reason ?? '')}`],
          ['Messages', `${count(c.queued)} queued, ${count(c.dropped)} dropped`],
        ]}
      />
    </div>
  )
}
