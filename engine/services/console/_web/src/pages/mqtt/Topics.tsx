import { useRef, useState } from 'preact/hooks'
import { stream } from '../../api/client'
import { useLoad } from '../../api/hooks'
import { count, plural } from '../../lib/format'
import { visible } from '../../lib/text'
import { Badge, Button, Card, Empty, ErrorNotice, Notice, Table, Text, Time } from '../../ui'
import { LiveBar, useLive } from '../kafka/live'
import { Glimpse } from '../kafka/RecordTable'
import { ParamField, useValue } from '../kafka/selection'
import { recordedMessages } from './recorded'
import { payloadBytesMax, TopicDialog } from './TopicDialog'
import { type Level, TopicTree } from './tree'

/** A branch with more topics is closed until the user opens it, unless it holds all of them. */
const openTopicsMax = 30

export function Topics() {
  const filter = useValue('filter') || '#'
  return (
    <>
      <ParamField name="filter" label="Topic filter" mono placeholder="# or plant/+/temperature" />
      <LiveTree key={filter} filter={filter} />
    </>
  )
}

/** Builds a tree from the recorded, retained and live messages that match a filter. */
function useTopicTree(filter: string) {
  const [tree] = useState(() => new TopicTree())
  const received = useRef({ skipped: 0 }) // each event replaces the object, which makes the next draw render
  const [{ skipped }, setShown] = useState(received.current)
  const live = useLive(
    (signal, onEvent) => {
      const earlier = received.current.skipped
      return stream(
        'GET /mqtt/tail',
        { query: { filter, retained: true, truncate: payloadBytesMax }, signal },
        (event) => {
          for (const message of event.messages) tree.add(message)
          received.current = { skipped: earlier + Number(event.skipped) }
          onEvent()
        },
        () => tree.restart(),
      )
    },
    () => setShown(received.current),
  )
  // A user who may not read the recording still gets the retained and live messages.
  useLoad(async (signal) => {
    for await (const message of recordedMessages(filter, payloadBytesMax, signal)) tree.recall(message)
  }, [])
  return { tree, skipped, live }
}

function LiveTree({ filter }: { filter: string }) {
  const { tree, skipped, live } = useTopicTree(filter)
  const [toggled, setToggled] = useState(new Map<Level, boolean>())
  const [selected, setSelected] = useState<Level>()
  const isOpen = (l: Level) => toggled.get(l) ?? (l.topics <= openTopicsMax || l.topics === tree.root.topics)
  const name = (l: Level) => (
    <LevelName
      level={l}
      open={isOpen(l)}
      onToggle={() => setToggled(new Map(toggled).set(l, !isOpen(l)))}
      onSelect={() => setSelected(l)}
    />
  )
  return (
    <>
      <ErrorNotice error={live.error} />
      {tree.omitted > 0 && (
        <Notice tone="warn">
          The tree is full, and leaves out {plural(tree.omitted, 'message')} of further topics. Narrow the filter.
        </Notice>
      )}
      {skipped > 0 && (
        <Notice tone="warn">This page has missed {plural(skipped, 'message')}, so a value may be out of date. Narrow the filter.</Notice>
      )}
      <Card flush>
        <LiveBar live={live}>
          {plural(tree.root.topics, 'topic')} · {plural(tree.root.messages, 'message')}
        </LiveBar>
        <Table
          label="MQTT topics"
          rows={tree.rows(isOpen)}
          rowKey={(l) => l.path}
          pageSize={100}
          empty={
            <Empty title="No messages yet">
              The tree shows retained and recently recorded messages, and others that arrive while it is live.
            </Empty>
          }
          columns={[
            { title: 'Topic', cell: name },
            {
              title: 'Last payload',
              grow: true,
              cell: (l) => (l.latest ? <Glimpse of={l.latest.payload} /> : <span class="muted">{plural(l.topics, 'topic')}</span>),
            },
            { title: 'Retained', wide: true, cell: (l) => l.retained && <Badge tone="info">Retained</Badge> },
            { title: 'Messages', numeric: true, wide: true, cell: (l) => count(l.messages) },
            { title: 'Received', wide: true, cell: (l) => l.latest && <Time ms={l.latest.timestamp_ms} /> },
          ]}
        />
      </Card>
      {selected?.latest && <TopicDialog message={selected.latest} retained={selected.retained} onClose={() => setSelected(undefined)} />}
    </>
  )
}

function LevelName({ level, open, onToggle, onSelect }: { level: Level; open: boolean; onToggle: () => void; onSelect: () => void }) {
  const name = level.name === '' ? <i>empty level</i> : <Text value={level.name.slice(0, 300)} />
  const path = visible(level.path.slice(0, 300))
  return (
    <div class="mqtt-level" style={{ '--depth': String(level.depth) }}>
      {level.children.size > 0 ? (
        <Button kind="quiet" small icon={open ? 'down' : 'right'} label={`Topics below ${path}/`} expanded={open} onClick={onToggle} />
      ) : (
        <span />
      )}
      {level.latest ? (
        <button type="button" class="kafka-pick" title={path} onClick={onSelect}>
          {name}
        </button>
      ) : (
        <span>{name}</span>
      )}
    </div>
  )
}
