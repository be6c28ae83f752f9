import type { SeriesPoint } from '../../api/schema'

/** Places each anomaly at the nearest point of a line. Of several, the farthest from the line is shown. */
export function marksOn(line: SeriesPoint[], anomalies: SeriesPoint[]): (number | null)[] {
  const marks: (number | null)[] = line.map(() => null)
  let i = 0
  for (const anomaly of anomalies) {
    const away = (index: number) => Math.abs(Number(line[index]?.timestamp_ms ?? Infinity) - Number(anomaly.timestamp_ms))
    while (away(i + 1) < away(i)) i++
    const mean = line[i]?.mean
    if (mean === undefined) break
    marks[i] = [marks[i] ?? anomaly.min, anomaly.min, anomaly.max].reduce((a, b) => (Math.abs(b - mean) > Math.abs(a - mean) ? b : a))
  }
  return marks
}
