// Prepares the lines of a series for one chart.

import type { FieldSeries, Series, SeriesLine, SeriesPoint } from '../../api/schema'
import { preview } from '../../lib/bytes'

export const keyLabel = ({ key }: Pick<SeriesLine, 'key'>) => (key ? preview(key) || 'Empty key' : 'No key')

const collator = new Intl.Collator('en', { numeric: true })

/** Orders lines as people count: sensor-2 before sensor-10. */
export const byKey = (lines: SeriesLine[]) => [...lines].sort((a, b) => collator.compare(keyLabel(a), keyLabel(b)))

export function statistics(points: SeriesPoint[]) {
  const values = points.reduce((n, p) => n + Number(p.count), 0)
  return {
    values,
    min: Math.min(...points.map((p) => p.min)),
    mean: points.reduce((sum, p) => sum + p.mean * (Number(p.count) / values), 0),
    max: Math.max(...points.map((p) => p.max)),
  }
}

export const fieldsIn = (s: Series): FieldSeries[] => [s, ...(s.more_fields ?? [])]

/** Returns the points of all fields, oldest first. */
export const allPoints = (s: Series) =>
  fieldsIn(s)
    .flatMap((f) => f.points)
    .sort((a, b) => Number(a.timestamp_ms) - Number(b.timestamp_ms))

/** One axis flattens a field whose values are this many times smaller than another's. */
const axisRatio = 8

/** Tells which fields get the right axis: those beyond the widest gap in magnitude, seen from the first field. */
export function onRightAxis(fields: Pick<SeriesPoint, 'min' | 'max'>[][]): boolean[] {
  const sizes = fields.map((points) => Math.max(0, ...points.map((p) => Math.max(-p.min, p.max))))
  const known = sizes.filter((size) => size > 0)
  const sorted = [...known].sort((a, b) => a - b)
  const gaps = sorted.map((size, i) => size / (sorted[i - 1] ?? size))
  const border = sorted[gaps.indexOf(Math.max(axisRatio, ...gaps))] ?? 0
  const isLarge = (size = 0) => size >= border
  return sizes.map((size) => size > 0 && isLarge(size) !== isLarge(known[0]))
}

/** Puts lines on one axis of milliseconds. A line has no point at the times of the others. */
export function align(lines: SeriesPoint[][]): { times: number[]; lines: (SeriesPoint | undefined)[][] } {
  const times = [...new Set(lines.flat().map((p) => Number(p.timestamp_ms)))].sort((a, b) => a - b)
  const byTime = lines.map((points) => new Map(points.map((p) => [Number(p.timestamp_ms), p])))
  return { times, lines: byTime.map((points) => times.map((time) => points.get(time))) }
}
