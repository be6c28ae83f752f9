import { api } from '../../api/client'
import { type Query, useLoad } from '../../api/hooks'
import { bytes, compact, percent, rate, seconds } from '../../lib/format'
import { useParam } from '../../lib/router'
import { Card, Chart, Empty, Load, Segmented, Spacer } from '../../ui'
import { type Aligned, align } from './history'

export const celsius = (value: number) => `${Math.round(value)} °C`

const perSecond = (value: number) => `${compact(value)}/s`

/** A chart is left out if no node reports its metric. */
const charts: { metric: string; title: string; format: (value: number) => string; zero?: boolean; max?: number }[] = [
  { metric: 'kafka_received_bytes', title: 'Produced', format: rate },
  { metric: 'kafka_sent_bytes', title: 'Consumed', format: rate },
  { metric: 'kafka_produce_p99', title: 'Produce latency, p99', format: seconds },
  { metric: 'kafka_received_records', title: 'Records produced', format: perSecond },
  { metric: 'disk_used', title: 'Disk used', format: percent, max: 1 },
  { metric: 'memory_own', title: 'Memory used by cairn', format: bytes },
  { metric: 'temperature', title: 'Temperature', format: celsius, zero: false },
  { metric: 'flash_life_used', title: 'Flash wear', format: percent, max: 1 },
  { metric: 'zookeeper_reads', title: 'ZooKeeper reads', format: perSecond },
  { metric: 'zookeeper_writes', title: 'ZooKeeper writes', format: perSecond },
  { metric: 'zookeeper_write_p99', title: 'ZooKeeper write latency, p99', format: seconds },
]

const ranges = [
  ['60', '1 h'],
  ['360', '6 h'],
  ['1440', '24 h'],
] as const

const useRange = () => useParam('minutes', '1440')

/** Loads the history of the nodes that respond. */
export function useHistory(nodes: number[]): Query<Aligned> {
  const [minutes] = useRange()
  async function load(signal: AbortSignal) {
    const results = await Promise.allSettled(nodes.map((node) => api('GET /machine/history', { query: { node, minutes }, signal })))
    const histories = results.flatMap((r) => (r.status === 'fulfilled' ? [r.value] : []))
    if (histories.length === 0 && results[0]?.status === 'rejected') throw results[0].reason
    return align(histories)
  }
  return useLoad(load, [nodes, minutes], 30_000)
}

export function Metrics({ history }: { history: Query<Aligned> }) {
  const [minutes, setMinutes] = useRange()
  return (
    <>
      <div class="inline section">
        <h2>History</h2>
        <Spacer />
        <Segmented label="Time range" value={minutes} onChange={setMinutes} options={ranges} />
      </div>
      <Load query={history}>{(data) => (data.times.length === 0 ? <Empty title="No samples yet" /> : <Charts history={data} />)}</Load>
      <p class="hint">Each node keeps one sample per minute in memory, so its history begins when it starts.</p>
    </>
  )
}

function Charts({ history }: { history: Aligned }) {
  return (
    <div class="grid charts">
      {charts.map(({ metric, title, ...axis }) => {
        const series = history.nodes.map((n) => ({ label: `Node ${n.node}`, color: n.node - 1, values: n.metrics.get(metric) ?? [] }))
        return (
          series.some((s) => s.values.some((value) => value !== null)) && (
            <Card key={metric} title={title}>
              <Chart label={`${title} over time`} times={history.times} series={series} height={140} {...axis} />
            </Card>
          )
        )
      })}
    </div>
  )
}
