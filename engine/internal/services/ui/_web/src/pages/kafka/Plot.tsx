import { api } from '../../api/client'
import { useLoad } from '../../api/hooks'
import type { Series } from '../../api/schema'
import { plural } from '../../lib/format'
import { href } from '../../lib/router'
import { Button, Card, Checkbox, Empty, Load } from '../../ui'
import { Chips, Filters } from './Filters'
import { likelyMeasurement, wholeValue } from './fields'
import { PlotLines, summary } from './PlotLines'
import { PartitionSelect, refreshMs } from './parts'
import type { ReaderProps } from './readers'
import { firstScanMs } from './reading'
import { type Filter, useFields, useKeys } from './sample'
import { ParamField, PeriodFields, select, usePartitions, useValue } from './selection'

/** As many as the charts have colors. */
const linesMax = 10

const nameOf = (field: string) => (field === wholeValue ? 'The whole value' : field)

export function Plot({ name, topic, version }: ReaderProps) {
  const { selected, partition, notice } = usePartitions(topic)
  const filter = { partition, key: useValue('key') }
  const from = useValue('from')
  const to = useValue('to')
  const combined = useValue('combined') !== ''
  const suggested = useFields(name, filter, true, version)
  const keys = useKeys(name, filter, version)
  const typed = useValue('field').trim()
  const field = typed || likelyMeasurement(suggested.data ?? [])
  const chart = { topic: name, filter, from, to, version, lines: combined ? 0 : linesMax, onKeys: keys.add }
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
      <Chips legend="Fields" names={suggested.data ?? []} chosen={[field ?? '']} label={nameOf} onChoose={(field) => select({ field })} />
      {notice}
      {field ? (
        <FieldChart key={field} field={field} {...chart} />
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
  field: string
  filter: Filter
  from: string
  to: string
  version: number
  lines: number
  onKeys: (keys: string[]) => void
}

function FieldChart({ topic, field, filter, from, to, version, lines, onKeys }: ChartProps) {
  const query = { ...filter, field: field === wholeValue ? '' : field, from_time: from, to_time: to, points: 600, lines }
  async function read(signal: AbortSignal, scan_ms?: number) {
    const s = await api('GET /topics/{topic}/series', { path: { topic }, query: { ...query, scan_ms }, signal })
    onKeys([...(s.lines ?? []).map((l) => l.key), ...(s.omitted_keys ?? [])].flatMap((key) => key?.text ?? []))
    return s
  }
  const quick = useLoad((signal) => read(signal, firstScanMs), [query, version])
  // A full scan follows if the quick one has only sampled. It repeats for a period that ends now.
  const moving = from.startsWith('-')
  const refine = !quick.loading && (moving || quick.data?.sampled === true)
  const full = useLoad(async (signal) => (refine ? read(signal) : undefined), [query, version, refine], moving ? 3 * refreshMs : undefined)
  const series = refine && !full.loading && full.data ? full : quick
  const allTime = (label: string) => (
    <Button small onClick={() => select({ from: '', to: '' })}>
      {label}
    </Button>
  )
  return (
    <Load<Series | undefined> query={series}>
      {(s) => {
        if (!s) return null
        const first = s.points[0]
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
          <Card title={nameOf(field)} description={first && summary(s)} actions={actions}>
            {first ? (
              <PlotLines name={nameOf(field)} series={s} />
            ) : (
              <Empty title="No values to plot" action={(from || to) && allTime('Show all time')}>
                {s.skipped_records === '0'
                  ? 'No record matches the filters.'
                  : `The field is not a number in ${plural(Number(s.skipped_records), 'record')}.`}
              </Empty>
            )}
          </Card>
        )
      }}
    </Load>
  )
}
