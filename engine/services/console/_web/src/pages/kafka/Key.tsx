import { useState } from 'preact/hooks'
import { ApiError, api } from '../../api/client'
import { useLoad } from '../../api/hooks'
import { href } from '../../lib/router'
import { Button, Card, Checkbox, Empty, Load, Notice, Toolbar } from '../../ui'
import { TimeField } from './parts'
import { RecordTable } from './RecordTable'
import type { ReaderProps } from './readers'
import { ParamField, select, useValue } from './selection'

const pageItems = 50
const truncate = 1024

/** Looks up the records of one key in the topic's key index. */
export function Key({ name, version }: ReaderProps) {
  const key = useValue('key')
  const at = useValue('at')
  const base64 = useValue('base64') !== ''
  const history = useValue('history') !== ''
  const query = { key, at, base64, truncate, decode: true }
  return (
    <>
      <div class="kafka-filters">
        <div class="kafka-grow">
          <ParamField name="key" label="Key" placeholder="The whole key" />
        </div>
        <TimeField label="As of" value={at} onChange={(at) => select({ at })} />
        <div class="kafka-options">
          <Checkbox label="History" checked={history} onChange={(on) => select({ history: on ? '1' : '' })} />
          <Checkbox label="Key is base64" checked={base64} onChange={(on) => select({ base64: on ? '1' : '' })} />
        </div>
      </div>
      {key === '' ? (
        <Empty icon="search" title="Enter a key">
          This tab shows a key's last record or its history, now or at an earlier time.
        </Empty>
      ) : (
        <Lookup key={JSON.stringify([query, history, version])} topic={name} query={query} history={history} />
      )}
    </>
  )
}

type Selection = { key: string; at: string; base64: boolean; truncate: number; decode: boolean }

const hasCode = (error: unknown, code: string) => error instanceof ApiError && error.code === code

function Lookup({ topic, query, history }: { topic: string; query: Selection; history: boolean }) {
  const [cursors, setCursors] = useState<string[]>([])
  const found = useLoad(
    async (signal) => {
      const path = { topic }
      if (history) {
        const page = { order: 'newest' as const, limit: pageItems, after: cursors.at(-1) }
        return { ...(await api('GET /topics/{topic}/key/history', { path, query: { ...query, ...page }, signal })), others: [] }
      }
      const last = await api('GET /topics/{topic}/key', { path, query, signal })
      return { items: [last.record], next: undefined, others: last.other_partitions }
    },
    [cursors],
  )
  const missing = <Empty title={query.at ? 'The key had no record at that time' : 'The key has no record'} />
  if (hasCode(found.error, 'key_not_found')) return missing
  if (hasCode(found.error, 'key_index_off')) {
    return (
      <Empty title="This topic has no key index">
        Set cairn.key.index=true in its <a href={href(['topics', topic, 'settings'], { setting: 'cairn.key.index' })}>settings</a>, or{' '}
        <a href={href(['topics', topic, 'records'], { key: query.key })}>search all records</a>.
      </Empty>
    )
  }
  return (
    <Load query={found}>
      {({ items, next, others }) => (
        <>
          {others.length > 0 && (
            <Notice tone="warn">
              Other partitions have this key too: {others.join(', ')}. This record has the latest timestamp. Do all producers use the same
              partitioner?
            </Notice>
          )}
          {items.length === 0 && !next && cursors.length === 0 ? (
            missing
          ) : (
            <Card flush>
              <RecordTable topic={topic} records={items} decode open={history ? undefined : `${items[0]?.partition}:${items[0]?.offset}`} />
            </Card>
          )}
          {(next || cursors.length > 0) && (
            <Toolbar>
              <Button icon="left" disabled={found.loading || cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
                Newer
              </Button>
              <Button icon="right" disabled={found.loading || !next} onClick={() => next && setCursors([...cursors, next])}>
                Older
              </Button>
            </Toolbar>
          )}
        </>
      )}
    </Load>
  )
}
