// The console's side of the node's check for loss.

import { api } from '../../api/client'
import { useQuery } from '../../api/hooks'
import type { Backlog, PlannedChange, TopicLoss } from '../../api/schema'
import { capitalize, plural } from '../../lib/format'
import { useSession } from '../../lib/session'
import { confirm, Load, Notice, Text } from '../../ui'

const shownMax = 10

function Losses({ losses }: { losses: TopicLoss[] }) {
  return (
    <Notice tone="warn">
      {losses.slice(0, shownMax).map((l) => (
        <p key={l.topic}>
          <Text value={`${capitalize(l.text)}.`} />
        </p>
      ))}
      {losses.length > shownMax && <p>And {plural(losses.length - shownMax, 'more topic')}.</p>}
    </Notice>
  )
}

/** Says what the deletion of a topic loses. */
export function DeletionLoss({ topic }: { topic: string }) {
  const preview = useQuery('POST /loss-previews', { body: { topic, delete: true } })
  const { viewer } = useSession()
  return (
    <>
      <p>This deletes all of its records, and the offsets that groups have committed for it. It cannot be undone.</p>
      <Load query={preview}>{({ topics }) => topics.some((l) => l.loses) && <Losses losses={topics} />}</Load>
      {viewer && <Backlogs topic={topic} />}
    </>
  )
}

/** Changes settings, but asks first if that deletes records. The result is false if the user has declined. */
export async function changeSettings(body: PlannedChange, run: () => Promise<unknown>): Promise<boolean> {
  const losses = (await api('POST /loss-previews', { body })).topics.filter((l) => l.loses)
  if (losses.length > 0) return confirm({ title: 'Delete records?', body: <Losses losses={losses} />, action: 'Change and delete', run })
  await run()
  return true
}

function BacklogNotices({ items }: { items: Backlog[] }) {
  return (
    <>
      {items.slice(0, shownMax).map((b) => (
        <Notice key={`${b.connector} ${b.topic}`} tone="warn">
          Connector <Text value={b.connector} /> has yet to read{' '}
          {b.topic ? `up to ${plural(b.records, 'record')} of topic ${b.topic}` : 'records that cannot be counted'}.
        </Notice>
      ))}
    </>
  )
}

/** Shows the unprocessed records of a connector, or those in a topic. */
export function Backlogs({ name, topic }: { name?: string; topic?: string }) {
  const query = useQuery('GET /connector-backlogs', { query: { name } })
  return <Load query={query}>{({ items }) => <BacklogNotices items={items.filter((b) => !topic || b.topic === topic)} />}</Load>
}

/** Asks if a connector's new settings abandon records. The result is false if the user has declined. */
export async function confirmBacklogs(name: string, before: Record<string, string>, set: Record<string, string>): Promise<boolean> {
  const unset = Object.keys(before).filter((key) => !(key in set))
  const { items } = await api('POST /connectors/{name}/loss-previews', { path: { name }, body: { set, unset } })
  return items.length === 0 || confirm({ title: 'Abandon records?', body: <BacklogNotices items={items} />, action: 'Save and abandon' })
}
