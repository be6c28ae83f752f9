import { useMemo, useState } from 'preact/hooks'
import type { Schema } from '../../api/schema'
import { count, plural } from '../../lib/format'
import { Text } from '../../ui'
import { compare, linesOf, type Run } from './text'

export function Differences({ before, after }: { before: Schema; after: Schema }) {
  const runs = useMemo(() => compare(linesOf(before), linesOf(after)), [before, after])
  const total = (kind: Run['kind']) => runs.reduce((n, run) => (run.kind === kind ? n + run.lines.length : n), 0)
  return (
    <div class="code">
      <p>
        From version {before.version} to {after.version}: {plural(total('added'), 'line')} added, {count(total('removed'))} removed
      </p>
      <pre class="differences" tabIndex={0} role="group" aria-label="Differences">
        {runs.map((run, i) => (
          <Lines key={`${before.id} ${after.id} ${i}`} {...run} />
        ))}
      </pre>
    </div>
  )
}

const looks = { added: ['ins', '+'], removed: ['del', '-'], same: ['span', ' '], folded: ['span', ' '] } as const

function Lines({ kind, lines }: Run) {
  const [unfolded, setUnfolded] = useState(false)
  if (kind === 'folded' && !unfolded) {
    return (
      <button type="button" onClick={() => setUnfolded(true)}>
        Show {plural(lines.length, 'unchanged line')}
      </button>
    )
  }
  const [Tag, sign] = looks[kind]
  return (
    <Tag>
      <Text multiline value={lines.map((line) => `${sign} ${line}`).join('\n')} />
    </Tag>
  )
}
