import type { MetricHistory } from '../../api/schema'

/** Several nodes' histories at common times. */
export interface Aligned {
  times: number[]
  nodes: { node: number; metrics: Map<string, (number | null)[]> }[]
}

const step = 60

/** Nodes respond at slightly different times, so their last samples end this many seconds apart at most. */
const slack = 10

/**
 * Puts histories on one grid of minutes. A sample describes the minute before its time, and nodes take
 * their samples at different moments. So each point gets the first sample that does not end before it.
 */
export function align(histories: MetricHistory[]): Aligned {
  const sampled = histories.filter((h) => h.times.length > 0)
  const first = Math.min(...sampled.map((h) => h.times[0] ?? 0))
  const last = Math.max(...sampled.map((h) => h.times.at(-1) ?? 0))
  const length = sampled.length === 0 ? 0 : Math.floor((last - first) / step) + 1
  const times = Array.from({ length }, (_, i) => last - (length - 1 - i) * step)
  const nodes = sampled.map((h) => {
    let i = 0
    const picks = times.map((time) => {
      while (i < h.times.length - 1 && (h.times[i] ?? 0) < time) i++
      const ahead = (h.times[i] ?? 0) - time
      return ahead >= -slack && ahead <= step + slack ? i : -1
    })
    return { node: h.node, metrics: new Map(h.series.map((s) => [s.name, picks.map((pick) => s.values[pick] ?? null)])) }
  })
  return { times, nodes }
}

/** Returns each node's value of a metric in the last two minutes, if it has one. */
export const recent = (history: Aligned, metric: string): number[] =>
  history.nodes.flatMap(
    (n) =>
      n.metrics
        .get(metric)
        ?.slice(-2)
        .findLast((value) => value !== null) ?? [],
  )
