// Prepares the lines of a series for one chart.

import type { SeriesLine, SeriesPoint } from '../../api/schema'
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

/** Puts lines on one axis of milliseconds. A line has no point at the times of the others. */
export function align(lines: SeriesPoint[][]): { times: number[]; lines: (SeriesPoint | undefined)[][] } {
  const times = [...new Set(lines.flat().map((p) => Number(p.timestamp_ms)))].sort((a, b) => a - b)
  const byTime = lines.map((points) => new Map(points.map((p) => [Number(p.timestamp_ms), p])))
  return { times, lines: byTime.map((points) => times.map((time) => points.get(time))) }
}
