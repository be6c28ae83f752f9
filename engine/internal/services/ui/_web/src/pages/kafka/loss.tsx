// The console's side of the node's check for loss.

import { all, api } from '../../api/client'
import { useLoad, useQuery } from '../../api/hooks'
import type { PlannedChange, TopicLoss } from '../../api/schema'
import { capitalize, plural } from '../../lib/format'
import { useSession } from '../../lib/session'
import { confirm, Load, Notice, Text } from '../../ui'
import { total } from '../connectors/status'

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
  const connectors = useLoad(async (signal) => (viewer ? all('GET /connectors', { signal }) : []), []).data ?? []
  const behind = connectors.filter((c) => total(c, 'backlog_records') > 0 && c.tasks.some((t) => t.topics.includes(topic)))
  return (
    <>
      <p>This deletes all of its records, and the offsets that groups have committed for it. It cannot be undone.</p>
      <Load query={preview}>{({ topics }) => topics.some((l) => l.loses) && <Losses losses={topics} />}</Load>
      {behind.map((c) => (
        <Notice key={c.name} tone="warn">
          Connector <Text value={c.name} /> reads this topic, and has a backlog of {plural(String(total(c, 'backlog_records')), 'record')}.
        </Notice>
      ))}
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
