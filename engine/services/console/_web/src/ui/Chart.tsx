import 'uplot/dist/uPlot.min.css'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import uPlot from 'uplot'
import { compact, dateTime, missing } from '../lib/format'
import { useStore } from '../lib/store'
import { theme } from '../lib/theme'
import { Text } from './Text'

export interface Series {
  label: string
  values: (number | null)[]
  /** An index into the palette. The default is the series' own index. */
  color?: number
  /** Draws the values as red dots, without a line. */
  marks?: boolean
  /** Uses a second axis, on the right. */
  right?: boolean
  /** The bounds of a shade around the line. */
  range?: { low: (number | null)[]; high: (number | null)[] }
}

interface ChartProps {
  label: string
  /** Unix seconds, ascending. */
  times: number[]
  series: Series[]
  format?: (value: number) => string
  height?: number
  /** Null is no gap, but a time at which only other series have values. */
  sparse?: boolean
  /** Whether the axis includes 0. */
  zero?: boolean
  max?: number
  /** Called with Unix seconds when the user drags across the chart. */
  onZoom?: (from: number, to: number) => void
}

const paletteSize = 10
const colorOf = (s: Series, i: number) => (s.marks ? '--bad' : `--series-${(s.color ?? i) % paletteSize}`)

/** The second round through the palette has dashed lines and hollow swatches. */
const isDashed = (color: number) => color >= paletteSize
const swatchStyle = (name: string, color: number) =>
  isDashed(color) ? { boxShadow: `inset 0 0 0 2px var(${name})` } : { background: `var(${name})` }
const scaleOf = (s: Series) => (s.right ? 'right' : 'y')

/** Shows the color of the series with this index. */
export const Swatch = ({ color }: { color: number }) => <i class="swatch" style={swatchStyle(`--series-${color % paletteSize}`, color)} />

function timeLabel(seconds: number, step: number): string {
  const text = dateTime(seconds * 1000, true)
  if (step >= 86_400 || (step >= 3600 && text.includes(' 00:00'))) return text.slice(step >= 28 * 86_400 ? 0 : 5, 10)
  return step >= 60 ? text.slice(11, 16) : step >= 1 ? text.slice(11, 19) : text.slice(14)
}

/** Returns the indexes of values without neighbors, which a line would not show. */
function isolated(plot: uPlot, series: number): number[] {
  const values = plot.data[series] ?? []
  return Array.from(values, (_, i) => i).filter((i) => values[i] != null && values[i - 1] == null && values[i + 1] == null)
}

/** Returns the indexes of a sparse series' values if there are so few that each deserves a dot. */
function few(plot: uPlot, series: number): number[] {
  const indexes = Array.from(plot.data[series] ?? [], (value, i) => (value == null ? -1 : i)).filter((i) => i >= 0)
  return indexes.length <= 20 ? indexes : []
}

function options(current: () => ChartProps, width: number, onHover: (index?: number) => void): uPlot.Options {
  const { series, sparse, zero = true, max, height = 180, onZoom } = current()
  const style = getComputedStyle(document.documentElement)
  const color = (name: string) => style.getPropertyValue(name).trim()
  const axis = { stroke: color('--muted'), font: `11px ${color('--sans')}`, ticks: { show: false }, gap: 6 }
  const format = (value: number) => (current().format ?? compact)(value)
  const shades = series.flatMap((s, i) => (s.range ? [{ fill: color(colorOf(s, i)), scale: scaleOf(s) }] : []))
  const edge = ({ fill, scale }: (typeof shades)[number]): uPlot.Series => ({
    scale,
    stroke: `${fill}55`,
    width: 0.5,
    spanGaps: sparse,
    points: { show: false },
  })
  const twoAxes = series.some((s) => s.right)
  const valueAxis: uPlot.Axis = {
    ...axis,
    space: 32,
    grid: { stroke: color('--line'), width: 1 },
    size: (_, labels) => 14 + 6.5 * Math.max(3, ...(labels ?? []).map((text) => text.length)),
    values: (_, ticks) => ticks.map(format),
  }
  function range(_: uPlot, low: number | null, high: number | null): uPlot.Range.MinMax {
    if (low === null || high === null || (low === 0 && high === 0)) return [0, max ?? 1]
    const [from, to] = uPlot.rangeNum(zero ? Math.min(low, 0) : low, zero ? Math.max(high, 0) : high, 0.1, true)
    return [zero && low >= 0 ? 0 : from, max ?? to]
  }
  function zoom(plot: uPlot) {
    const { left, width } = plot.select
    if (width > 4) current().onZoom?.(plot.posToVal(left, 'x'), plot.posToVal(left + width, 'x'))
    plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false)
  }
  return {
    width,
    height,
    padding: [8, twoAxes ? 0 : 16, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: !!onZoom, y: false, setScale: false }, points: { size: 7 } },
    scales: {
      x: { range: (_, from, to) => (current().times.length === 1 ? [from - 60, from + 60] : [from, to]) },
      y: { range },
      right: { range },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 64,
        grid: { show: false },
        values: (_, ticks, _axis, _space, step) => ticks.map((t) => timeLabel(t, step)),
      },
      valueAxis,
      ...(twoAxes ? [{ ...valueAxis, scale: 'right', side: 1, grid: { show: false } }] : []),
    ],
    series: [
      {},
      ...series.map((s, i): uPlot.Series => {
        const stroke = color(colorOf(s, i))
        if (s.marks) return { stroke, paths: () => null, points: { show: true, size: 9, fill: stroke } }
        return {
          stroke,
          scale: scaleOf(s),
          dash: isDashed(s.color ?? i) ? [6 * devicePixelRatio, 4 * devicePixelRatio] : undefined,
          width: 1.5,
          spanGaps: sparse,
          fill: series.length === 1 && zero ? `${stroke}1a` : undefined,
          points: { show: false, filter: sparse ? few : isolated, size: 5, fill: stroke },
        }
      }),
      ...shades.flatMap((shade) => [edge(shade), edge(shade)]),
    ],
    bands: shades.map(({ fill }, i) => ({ series: [series.length + 2 * i + 1, series.length + 2 * i + 2], fill: `${fill}26` })),
    hooks: { setCursor: [(plot) => onHover(plot.cursor.idx ?? undefined)], setSelect: [zoom] },
  }
}

/** A line chart over time. Its legend shows the values under the pointer, or else the latest ones. */
export function Chart(props: ChartProps) {
  const { label, times, series, sparse, format = compact, height = 180 } = props
  const box = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot | undefined>(undefined)
  const latest = useRef(props)
  latest.current = props
  const [hovered, setHovered] = useState<number>()
  const data = (): uPlot.AlignedData => [
    latest.current.times,
    ...latest.current.series.map((s) => s.values),
    ...latest.current.series.flatMap(({ range }) => (range ? [range.high, range.low] : [])),
  ]
  const shape = JSON.stringify([
    useStore(theme),
    series.map(colorOf),
    series.map((s) => [!s.range, s.right]),
    sparse,
    height,
    props.zero,
    props.max,
  ])

  useLayoutEffect(() => {
    const element = box.current as HTMLElement
    const chart = new uPlot(
      options(() => latest.current, element.clientWidth, setHovered),
      data(),
      element,
    )
    plot.current = chart
    const observer = new ResizeObserver(() => element.clientWidth !== chart.width && chart.setSize({ width: element.clientWidth, height }))
    observer.observe(element)
    return () => {
      observer.disconnect()
      chart.destroy()
    }
  }, [shape])
  useEffect(() => plot.current?.setData(data()), [times, series])

  const time = hovered === undefined ? undefined : times[hovered]
  return (
    <figure class="chart">
      <div ref={box} role="img" aria-label={label} style={{ height: `${height}px` }} />
      <figcaption>
        {series.map((s, i) => {
          const index = hovered ?? s.values.length
          const value = hovered === undefined || sparse ? s.values.findLast((v, at) => v !== null && at <= index) : s.values[index]
          return (
            <span key={i}>
              <i class="swatch" style={swatchStyle(colorOf(s, i), s.color ?? i)} />
              <Text value={s.label} />
              {s.right && ' (right axis)'} <b>{value == null ? missing : format(value)}</b>
            </span>
          )
        })}
        {time !== undefined && <time>{dateTime(time * 1000)}</time>}
      </figcaption>
    </figure>
  )
}
