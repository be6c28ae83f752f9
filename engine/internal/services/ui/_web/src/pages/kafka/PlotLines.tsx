import { useMemo } from 'preact/hooks'
import type { Series, SeriesLine } from '../../api/schema'
import { count, dateTime, duration, plural } from '../../lib/format'
import { Chart, Notice, Swatch, Table, Text } from '../../ui'
import { align, byKey, keyLabel, statistics } from './keyLines'
import { select } from './selection'

const number = (n: number) =>
  n.toLocaleString('en-US', { maximumSignificantDigits: 7, notation: Math.abs(n) >= 1e15 ? 'scientific' : 'standard' })

/** A mean has more digits than its values justify. */
const rounded = (mean: number) => number(Number(Math.abs(mean) >= 10 ? mean.toFixed(2) : mean.toPrecision(3)))

/** Reports whether the keys identify records rather than sensors, so that a line per key would be a dot. */
const hasUniqueKeys = ({ lines, omitted_values }: Series) =>
  !!lines && omitted_values !== undefined && lines.every((l) => statistics(l.points).values === 1)

/** Returns the lines of the keys, or none if the series is drawn as one line. */
const linesOf = (s: Series) => (hasUniqueKeys(s) || (!s.omitted_values && !s.lines?.some((l) => l.key)) ? [] : byKey(s.lines ?? []))

/** Describes a series. The mean of different sensors says nothing, so only one line has its statistics here. */
export function summary(s: Series) {
  const { values, min, mean, max } = statistics(s.points)
  const [from, to] = [s.points[0], s.points.at(-1)].map((p) => dateTime(p?.timestamp_ms ?? 0).slice(0, -3))
  const parts = [
    plural(values, 'value'),
    linesOf(s).length <= 1 && `min ${number(min)} · mean ${rounded(mean)} · max ${number(max)}`,
    s.skipped_records !== '0' && `${count(s.skipped_records)} without this number`,
    from === to ? from : `${from} to ${to}`,
  ]
  return parts.filter(Boolean).join(' · ')
}

export function PlotLines({ name, series }: { name: string; series: Series }) {
  const keyed = linesOf(series)
  const drawn = keyed.length > 0 ? keyed : [series]
  const reduced = drawn.filter((l) => l.points.some((p) => p.count !== '1'))
  const chart = useMemo(() => {
    const { times, lines } = align(drawn.map((l) => l.points))
    return {
      times: times.map((ms) => ms / 1000),
      series: lines.map((points, i) => {
        const of = (part: 'min' | 'mean' | 'max') => points.map((p) => p?.[part] ?? null)
        const label = keyed[i] ? keyLabel(keyed[i]) : reduced.length > 0 ? 'Mean' : 'Value'
        return { label, values: of('mean'), range: reduced.length > 0 ? { low: of('min'), high: of('max') } : undefined }
      }),
    }
  }, [series])
  const interval = Math.max(...reduced.map((l) => Number(l.interval_ms)))
  return (
    <div class="stack">
      <Chart
        {...chart}
        sparse
        label={`${name} over time`}
        zero={false}
        height={320}
        format={number}
        onZoom={(from, to) => select({ from: String(Math.max(Math.floor(from * 1000), 0)), to: String(Math.max(Math.ceil(to * 1000), 1)) })}
      />
      {hasUniqueKeys(series) && <Notice tone="info">The keys do not seem to repeat, so one line shows all values.</Notice>}
      {keyed.length > 0 && series.omitted_values && (
        <Notice tone="warn">
          The plot shows the first {plural(keyed.length, 'key')}, and leaves out {plural(series.omitted_values, 'value')} of other keys.
          Choose a key in the filters to see its line.
        </Notice>
      )}
      {series.sampled && (
        <Notice tone="info">
          There are too many records to read at once, so this plot shows evenly spread samples and can miss a peak or a key. Zoom in for
          exact figures.
        </Notice>
      )}
      {keyed.length > 1 && <KeyTable lines={keyed} />}
      <p class="muted">
        {reduced.length > 0 && `Each point is the mean of up to ${duration(interval)}, and the shade spans its minimum and maximum. `}
        Drag across the chart to zoom in.
      </p>
    </div>
  )
}

function KeyTable({ lines }: { lines: SeriesLine[] }) {
  const rows = lines.map((line, color) => ({ color, text: line.key?.text, label: keyLabel(line), ...statistics(line.points) }))
  const key = ({ color, text, label }: (typeof rows)[number]) => (
    <>
      <Swatch color={color} />
      {text ? (
        <button type="button" class="kafka-pick" title="Plot only this key" onClick={() => select({ key: text })}>
          <Text value={label} />
        </button>
      ) : (
        <Text value={label} />
      )}
    </>
  )
  return (
    <div class="kafka-preview">
      <Table
        label="Keys"
        rows={rows}
        rowKey={(r) => String(r.color)}
        columns={[
          { title: 'Key', grow: true, cell: key },
          { title: 'Values', numeric: true, wide: true, cell: (r) => count(r.values) },
          { title: 'Min', numeric: true, cell: (r) => number(r.min) },
          { title: 'Mean', numeric: true, cell: (r) => rounded(r.mean) },
          { title: 'Max', numeric: true, cell: (r) => number(r.max) },
        ]}
      />
    </div>
  )
}
