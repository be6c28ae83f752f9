// Turns schemas into text for reading, and compares that text.

import { diffArrays } from 'diff'
import type { Schema } from '../../api/schema'
import { prettyJSON } from '../../lib/bytes'

export const formats: [string, string][] = [
  ['AVRO', 'Avro'],
  ['PROTOBUF', 'Protobuf'],
  ['JSON', 'JSON Schema'],
]

export const formatName = (type: string) => formats.find(([id]) => id === type)?.[1] ?? type

type Source = Pick<Schema, 'type' | 'schema' | 'references'>

export const indented = ({ schema }: Source) => prettyJSON(schema) ?? schema.replaceAll('\r\n', '\n').trimEnd()

/** Includes the format and the references, because a version may change nothing else. */
export const linesOf = (s: Source) => [
  `// Format: ${formatName(s.type)}`,
  ...(s.references ?? []).map((r) => `// Reference ${r.name}: ${r.subject}, version ${r.version}`),
  ...indented(s).split('\n'),
]

/** Consecutive lines of a comparison. Folded ones are unchanged, and far from any change. */
export type Run = { kind: 'added' | 'removed' | 'same' | 'folded'; lines: string[] }

const contextLines = 6
/** The comparison's time grows with the square of the changed lines. Beyond this, all lines count as changed. */
const changesMax = 2000

export function compare(before: string[], after: string[]): Run[] {
  const changes = diffArrays(before, after, { maxEditLength: changesMax })
  if (!changes)
    return [
      { kind: 'removed', lines: before },
      { kind: 'added', lines: after },
    ]
  const runs = changes.flatMap(({ added, removed, value: lines }, i): Run[] => {
    if (added || removed) return [{ kind: added ? 'added' : 'removed', lines }]
    const from = i === 0 ? 0 : contextLines
    const to = lines.length - (i === changes.length - 1 ? 0 : contextLines)
    if (to - from < contextLines) return [{ kind: 'same', lines }]
    return [
      { kind: 'same', lines: lines.slice(0, from) },
      { kind: 'folded', lines: lines.slice(from, to) },
      { kind: 'same', lines: lines.slice(to) },
    ]
  })
  return runs.filter((run) => run.lines.length > 0)
}
