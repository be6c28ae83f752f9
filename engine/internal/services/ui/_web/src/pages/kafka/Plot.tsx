import { api } from '../../api/client'
import { useLoad } from '../../api/hooks'
import type { Series } from '../../api/schema'
import { count, duration, plural } from '../../lib/format'
import { href } from '../../lib/router'
import { Button, Card, Chart, Empty, Load, Notice, Text } from '../../ui'
import { likelyMeasurement, wholeValue } from './fields'
import { PartitionSelect, refreshMs } from './parts'
import type { ReaderProps } from './readers'
import { firstScanMs } from './reading'
import { type Filter, useFields } from './sample'
import { ParamField, PeriodFields, select, usePartitions, useValue } from './selection'

const nameOf = (field: string) => (field === wholeValue ? 'The whole value' : field)
const number = (n: number) =>
  n.toLocaleString('en-US', { maximumSignificantDigits: 7, notation: Math.abs(n) >= 1e15 ? 'scientific' : 'standard' })

export function Plot({ name, topic, version }: ReaderProps) {
  const { selected, partition, notice } = usePartitions(topic)
  const filter = { partition, key: useValue('key') }
  const from = useValue('from')
  const to = useValue('to')
  const suggested = useFields(name, filter, true, version)
  const typed = useValue('field').trim()
  const field = typed || likelyMeasurement(suggested.data ?? [])
  return (
    <>
      <div class="kafka-filters">
        <div class="kafka-grow">
          <ParamField name="field" label="Field" placeholder={field ? nameOf(field) : 'sensors.0.temperature'} />
        </div>
        <ParamField name="key" label="Key" placeholder="Any" />
        <PartitionSelect partitions={topic?.partition_count ?? 0} value={selected} onChange={(partition) => select({ partition })} />
        <PeriodFields from={from} to={to} />
      </div>
      {!!suggested.data?.length && (
        <fieldset class="kafka-chips">
          <legend class="sr">Numeric fields of the newest records</legend>
          {suggested.data.map((f) => (
            <button key={f} type="button" aria-pressed={f === field} onClick={() => select({ field: f })}>
              <Text value={nameOf(f)} />
            </button>
          ))}
        </fieldset>
      )}
      {notice}
      {field ? (
        <FieldChart key={field} topic={name} field={field} filter={filter} from={from} to={to} version={version} />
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

type ChartProps = { topic: string; field: string; filter: Filter; from: string; to: string; version: number }

function FieldChart({ topic, field, filter, from, to, version }: ChartProps) {
  const query = { ...filter, field: field === wholeValue ? '' : field, from_time: from, to_time: to, points: 600 }
  const read = (signal: AbortSignal, scan_ms?: number) =>
    api('GET /topics/{topic}/series', { path: { topic }, query: { ...query, scan_ms }, signal })
  const quick = useLoad((signal) => read(signal, firstScanMs), [query, version])
  // A full scan follows if the quick one has only sampled. It repeats for a period that ends now.
  const moving = from.startsWith('-')
  const refine = !quick.loading && (moving || quick.data?.sampled === true)
  const full = useLoad(async (signal) => (refine ? read(signal) : undefined), [query, version, refine], moving ? 3 * refreshMs : undefined)
  const series = refine && !full.loading && full.data ? full : quick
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
            {to !== '' && (
              <Button small onClick={() => select({ from: '', to: '' })}>
                Reset zoom
              </Button>
            )}
            <Button small icon="refresh" label="Refresh" onClick={series.reload} />
          </>
        )
        return (
          <Card title={nameOf(field)} description={first && summary(s)} actions={actions}>
            {first ? (
              <Points field={field} series={s} />
            ) : (
              <Empty title="No values to plot">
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

function summary({ points, skipped_records }: Series) {
  const values = points.reduce((n, p) => n + Number(p.count), 0)
  const mean = points.reduce((sum, p) => sum + p.mean * (Number(p.count) / values), 0)
  const parts = [
    plural(values, 'value'),
    `min ${number(Math.min(...points.map((p) => p.min)))}`,
    `mean ${number(mean)}`,
    `max ${number(Math.max(...points.map((p) => p.max)))}`,
  ]
  return [...parts, ...(skipped_records === '0' ? [] : [`${count(skipped_records)} without this number`])].join(' · ')
}

function Points({ field, series: { points, interval_ms, sampled } }: { field: string; series: Series }) {
  const reduced = points.some((p) => p.count !== '1')
  const line = (label: string, of: 'min' | 'mean' | 'max') => ({ label, values: points.map((p) => p[of]) })
  return (
    <div class="stack">
      <Chart
        label={`${nameOf(field)} over time`}
        times={points.map((p) => Number(p.timestamp_ms) / 1000)}
        series={reduced ? [line('Mean', 'mean'), line('Max', 'max'), line('Min', 'min')] : [line('Value', 'mean')]}
        band={reduced ? [1, 2] : undefined}
        zero={false}
        height={340}
        format={number}
        onZoom={(from, to) => select({ from: String(Math.max(Math.floor(from * 1000), 0)), to: String(Math.max(Math.ceil(to * 1000), 1)) })}
      />
      <p class="muted">{reduced && `Each point covers ${duration(Number(interval_ms))}. `}Drag across the chart to zoom in.</p>
      {sampled && (
        <Notice tone="info">
          There are too many records to read at once, so this plot shows evenly spread samples and can miss a peak. Zoom in for exact
          figures.
        </Notice>
      )}
    </div>
  )
}
