import { api } from '../../api/client'
import { useLoad } from '../../api/hooks'
import type { Series } from '../../api/schema'
import { plural } from '../../lib/format'
import { href } from '../../lib/router'
import { Button, Card, Checkbox, Empty, Load, toast } from '../../ui'
import { Undecoded } from './decoding'
import { Chips, Filters } from './Filters'
import { fieldList, likelyMeasurement, parseColumns, wholeValue } from './fields'
import { allPoints } from './keyLines'
import { PlotLines, summary } from './PlotLines'
import { PartitionSelect, refreshMs } from './parts'
import type { ReaderProps } from './readers'
import { firstScanMs } from './reading'
import { type Filter, useFields, useKeys } from './sample'
import { ParamField, PeriodFields, select, usePartitions, useValue } from './selection'

/** The charts have 10 colors, solid and dashed. */
const linesMax = 20
const keysMax = 10
const fieldsMax = 10

/** How long the node may try to read every record of a fixed period or of one key. */
const exactMs = 10_000

const nameOf = (field: string) => (field === wholeValue ? 'The whole value' : field)

export function Plot({ name, topic, version }: ReaderProps) {
  const { selected, partition, notice } = usePartitions(topic)
  const filter = { partition, key: useValue('key'), decode: true }
  const from = useValue('from')
  const to = useValue('to')
  const combined = useValue('combined') !== ''
  const suggested = useFields(name, filter, true, version)
  const keys = useKeys(name, filter, version)
  const typed = useValue('field').trim()
  const field = typed || likelyMeasurement(suggested.data ?? [])
  const more = parseColumns(useValue('more'))
  const fields = [...new Set([field ?? '', ...more])].filter(Boolean).slice(0, fieldsMax)
  function toggle(name: string) {
    const [first, ...rest] = fields.includes(name) ? fields.filter((other) => other !== name) : [...fields, name]
    if (rest.length >= fieldsMax) toast(`A plot has at most ${fieldsMax} fields`)
    else if (name === wholeValue)
      select({ field: name, more: '' }) // a plain number has no other fields
    else if (first) select({ field: first, more: rest.length > 0 ? JSON.stringify(rest) : '' })
  }
  const lines = combined ? 0 : Math.min(keysMax, Math.floor(linesMax / fields.length))
  const chart = { topic: name, filter, from, to, version, lines, onKeys: keys.add }
  return (
    <>
      <Filters params={['key', 'partition', 'from', 'to', 'combined']}>
        <div class="kafka-filters">
          <div class="kafka-grow">
            <ParamField name="field" label="Field" placeholder={field ? nameOf(field) : 'sensors.0.temperature'} />
          </div>
          <ParamField name="key" label="Key" placeholder="Any" suggestions={keys.known} />
          <PartitionSelect partitions={topic?.partition_count ?? 0} value={selected} onChange={(partition) => select({ partition })} />
          <PeriodFields from={from} to={to} />
          <div class="kafka-options">
            <Checkbox label="One line per key" checked={!combined} onChange={(on) => select({ combined: on ? '' : '1' })} />
          </div>
        </div>
      </Filters>
      <Chips
        legend="Fields"
        names={[...new Set([...(suggested.data ?? []), ...fields])]}
        chosen={fields}
        label={nameOf}
        onChoose={toggle}
      />
      {notice}
      <Undecoded topic={name} newest={keys.newest} />
      {fields.length > 0 ? (
        <FieldChart key={JSON.stringify(fields)} fields={fields} {...chart} />
      ) : (
        <Load query={suggested}>
          {() => (
            <Card>
              <Empty title="No numeric field found">
                The newest records have no numbers in JSON. Type a field's path to look in all records.
              </Empty>
            </Card>
          )}
        </Load>
      )}
    </>
  )
}

interface ChartProps {
  topic: string
  fields: string[]
  filter: Filter
  from: string
  to: string
  version: number
  lines: number
  onKeys: (keys: string[]) => void
}

function FieldChart({ topic, fields, filter, from, to, version, lines, onKeys }: ChartProps) {
  const [field, ...more] = fields.map((path) => (path === wholeValue ? '' : path))
  const names = fields.map(nameOf)
  const query = { ...filter, field, more_fields: fieldList(more), from_time: from, to_time: to, points: 600, lines }
  async function read(signal: AbortSignal, effort: { scan_ms?: number; exact_ms?: number }) {
    const s = await api('GET /topics/{topic}/series', { path: { topic }, query: { ...query, ...effort }, signal })
    onKeys([...(s.lines ?? []).map((l) => l.key), ...(s.omitted_keys ?? [])].flatMap((key) => key?.text ?? []))
    return s
  }
  const quick = useLoad((signal) => read(signal, { scan_ms: firstScanMs }), [query, version])
  // A full scan follows if the quick one has only sampled. It repeats for a period that ends now.
  const moving = from.startsWith('-')
  const refine = !quick.loading && (moving || quick.data?.sampled === true)
  const exact = !moving && !!(from || to || filter.key)
  const full = useLoad(
    async (signal) => (refine ? read(signal, exact ? { exact_ms: exactMs } : {}) : undefined),
    [query, version, refine],
    moving ? 3 * refreshMs : undefined,
  )
  const series = refine && !full.loading && full.data ? full : quick
  const advice =
    quick.loading || full.loading
      ? 'Reading more records…'
      : exact
        ? 'A shorter period helps if the records are in time order.'
        : 'Zoom in for exact figures.'
  const allTime = (label: string) => (
    <Button small onClick={() => select({ from: '', to: '' })}>
      {label}
    </Button>
  )
  return (
    <Load<Series | undefined> query={series}>
      {(s) => {
        if (!s) return null
        const first = allPoints(s)[0]
        const actions = first && (
          <>
            <a href={href(['topics', topic, 'records'], { start: 'time', time: first.timestamp_ms, key: filter.key ?? '' })}>
              Show records
            </a>
            {filter.key && (
              <Button small onClick={() => select({ key: '' })}>
                All keys
              </Button>
            )}
            {to !== '' && allTime('Reset zoom')}
            <Button small icon="refresh" label="Refresh" onClick={series.reload} />
          </>
        )
        return (
          <Card title={names.join(', ')} description={first && summary(s)} actions={actions}>
            {first ? (
              <PlotLines names={names} series={s} advice={advice} />
            ) : (
              <Empty title="No values to plot" action={(from || to) && allTime('Show all time')}>
                {s.skipped_records === '0'
                  ? 'No record matches the filters.'
                  : `${more.length > 0 ? 'The fields are not numbers' : 'The field is not a number'} in ${plural(Number(s.skipped_records), 'record')}.`}
              </Empty>
            )}
          </Card>
        )
      }}
    </Load>
  )
}
