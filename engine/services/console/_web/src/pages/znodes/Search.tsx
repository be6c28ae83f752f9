import { useEffect, useState } from 'preact/hooks'
import { api } from '../../api/client'
import type { ZnodeSearch } from '../../api/schema'
import { count, plural } from '../../lib/format'
import { Badge, Button, Card, Empty, ErrorNotice, Table, Text } from '../../ui'
import { linkTo, type Target } from './tree'

/** The search stops after this many new matches, until the user asks for more. */
const batch = 100

export function Search({ target: { path, headers }, text }: { target: Target; text: string }) {
  const [found, setFound] = useState<ZnodeSearch>({ items: [], scanned: 0, denied: 0 })
  const [running, setRunning] = useState(true)
  const [error, setError] = useState<unknown>()
  useEffect(() => {
    if (!running) return
    const controller = new AbortController()
    const { signal } = controller
    async function search() {
      let total = found
      do {
        const page = await api('GET /znodes/search', { query: { path, text, limit: batch, after: total.next }, headers, signal })
        total = {
          items: [...total.items, ...page.items],
          scanned: total.scanned + page.scanned,
          denied: total.denied + page.denied,
          next: page.next,
        }
        setFound(total)
      } while (total.next && total.items.length < found.items.length + batch)
    }
    setError(undefined)
    search()
      .catch((cause) => signal.aborted || setError(cause))
      .then(() => signal.aborted || setRunning(false))
    return () => controller.abort()
  }, [running])
  const complete = !running && !found.next && found.scanned > 0
  const progress = `${plural(found.items.length, 'match', 'matches')} in ${plural(found.scanned, 'znode')}${complete ? '' : ' so far'}`
  const control = !complete && (
    <Button small icon={running ? 'stop' : 'play'} onClick={() => setRunning(!running)}>
      {running ? 'Stop' : 'Continue'}
    </Button>
  )
  return (
    <Card
      flush
      title="Search results"
      description={progress + (found.denied > 0 ? `; you may not read ${count(found.denied)} of them` : '')}
      actions={control}
    >
      <ErrorNotice error={error} />
      <Table
        label="Search results"
        rows={found.items}
        rowKey={(m) => m.path}
        empty={<Empty icon="search" title={running ? 'Searching…' : complete ? 'No name or data contains this text' : 'No match so far'} />}
        columns={[
          {
            title: 'Path',
            grow: true,
            cell: (m) => (
              <a class="wrap" href={linkTo(m.path)}>
                <Text value={m.path} />
              </a>
            ),
          },
          {
            title: 'Found in',
            cell: (m) => (
              <>
                {m.in_name && <Badge>Name</Badge>} {m.in_data && <Badge>Data</Badge>}
              </>
            ),
          },
        ]}
      />
    </Card>
  )
}
