// Shows with which schema the node has decoded a key or a value, or why it could not.

import type { Record as KafkaRecord, RecordSchema } from '../../api/schema'
import { count, plural } from '../../lib/format'
import { href } from '../../lib/router'
import { Notice, Text } from '../../ui'
import { formatName } from '../schemas/text'

/** Links to a record's schema, if the registry has it. */
export function SchemaLink({ schema: { id = 0, guid, type } }: { schema: RecordSchema }) {
  if (!type) return null
  return (
    <a href={href(['schemas', 'ids', guid ?? id])}>
      {formatName(type)}, {guid ? `GUID ${guid}` : `ID ${id}`}
    </a>
  )
}

/** Says how many of a topic's newest values cannot be decoded, and why. */
export function Undecoded({ topic, newest }: { topic: string; newest: KafkaRecord[] }) {
  const failed = newest.filter((r) => r.value_schema?.error)
  const [r] = failed
  if (!r) return null
  return (
    <Notice tone="warn" title={`${count(failed.length)} of the newest ${plural(newest.length, 'record')} cannot be decoded`}>
      <a href={href(['topics', topic, 'records'], { start: 'offset', partition: r.partition, offset: r.offset })}>
        Partition {r.partition}, offset {r.offset}
      </a>
      : <Text value={r.value_schema?.error ?? ''} />
    </Notice>
  )
}
