import { api } from '../../api/client'
import { useQuery } from '../../api/hooks'
import type { SettingsChange } from '../../api/schema'
import { Load, Page, SettingsTable } from '../../ui'
import { changeSettings } from '../kafka/loss'

/** Edits the settings of one node, or without a node those of the cluster. */
export function SettingsEditor({ node }: { node?: number }) {
  const query = useQuery('GET /settings', { query: { node } }, 5000) // another node may apply a change a moment later
  const change = (body: SettingsChange) =>
    changeSettings({ node, ...body }, () => api('PATCH /settings', { query: { node }, body }).then(query.reload))
  return <Load query={query}>{(data) => <SettingsTable settings={data.settings} own={node ? 'node' : 'cluster'} onChange={change} />}</Load>
}

export function BrokerSettings() {
  return (
    <Page title="Broker settings" description="A change here applies to every node without a restart. A node's own page can override it.">
      <SettingsEditor />
    </Page>
  )
}
