import { api } from '../../api/client'
import { useLoad } from '../../api/hooks'
import type { DamagedFile, Topic } from '../../api/schema'
import { capitalize, count } from '../../lib/format'
import { href } from '../../lib/router'
import { useSession } from '../../lib/session'
import { Badge, Message, Notice } from '../../ui'
import { topicOf } from '../cluster/damage'
import { refreshMs } from './parts'

/** Returns the unrepaired files of all nodes, if the user may see them. */
export function useDamage(): DamagedFile[] {
  const { viewer } = useSession()
  const { data } = useLoad(async (signal) => (viewer ? api('GET /scrub', { signal }) : undefined), [viewer], 2 * refreshMs)
  return data?.nodes.flatMap((n) => n.damage).filter((f) => f.state !== 'repaired') ?? []
}

/** Returns a topic's worst problem. Without one, it claims no more than the metadata shows. */
export function healthOf({ name, offline_partitions: offline, under_replicated_partitions: behind }: Topic, damage: DamagedFile[]) {
  const files = damage.filter((f) => topicOf(f) === name)
  if (offline > 0) return { rank: 3e6 + offline, tone: 'bad', text: `${count(offline)} offline` } as const
  if (files.some((f) => f.state === 'lost')) return { rank: 2e6, tone: 'bad', text: 'Records lost' } as const
  if (files.length > 0) return { rank: 1e6, tone: 'bad', text: 'Corrupt' } as const
  if (behind > 0) return { rank: behind, tone: 'warn', text: `${count(behind)} under-replicated` } as const
  return { rank: 0, tone: 'ok', text: 'In sync' } as const
}

export function TopicHealth({ topic, damage }: { topic: Topic; damage: DamagedFile[] }) {
  const { tone, text } = healthOf(topic, damage)
  return <Badge tone={tone}>{text}</Badge>
}

/** Describes a topic's first damaged file, or else a loss in a commit journal, which all topics share. */
export function DamageNotice({ topic, damage }: { topic?: string; damage: DamagedFile[] }) {
  const file = damage.find((f) => topicOf(f) === topic) ?? damage.find((f) => !f.partition && f.state === 'lost')
  if (!file) return null
  return (
    <Notice
      tone="bad"
      title={`Corruption in ${file.partition ?? 'a file that topics share'}`}
      action={<a href={href(['scrub'])}>Details</a>}
    >
      <Message text={capitalize(file.detail ?? file.cause)} />
    </Notice>
  )
}
