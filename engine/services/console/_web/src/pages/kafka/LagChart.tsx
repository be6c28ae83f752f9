import { useQuery } from '../../api/hooks'
import type { GroupDetail } from '../../api/schema'
import { count, plural } from '../../lib/format'
import { useParam } from '../../lib/router'
import { Card, Chart, Load, Segmented } from '../../ui'
import { lagLines } from './lagLines'
import { refreshMs } from './parts'

export function LagChart({ group }: { group: GroupDetail }) {
  const [period, setPeriod] = useParam('period', '1h')
  const query = useQuery('GET /groups/{group}/lag', { path: { group: group.name } }, refreshMs)
  const day = period === '24h'
  return (
    <Card
      title="Lag over time"
      description={
        day ? 'Before the last hour, each point is the peak of 10 minutes.' : 'Records left to read, sampled by this node every 30 seconds.'
      }
      actions={
        <Segmented
          label="Period"
          value={period}
          onChange={setPeriod}
          options={[
            ['1h', '1 hour'],
            ['24h', '24 hours'],
          ]}
        />
      }
    >
      <Load query={query}>
        {(history) => {
          const { times, lines } = lagLines(history, group.partitions, day ? 86_400 : 3600)
          return (
            <>
              <Chart
                label="Lag over time"
                times={times}
                series={lines}
                format={(n) => (Number.isInteger(n) ? count(n) : '')}
                height={220}
              />
              {history.untracked.length > 0 && (
                <p class="muted">
                  No history yet for {plural(history.untracked.length, 'topic')}. It starts with the next sample, unless this node already
                  tracks as many groups and topics as it can.
                </p>
              )}
            </>
          )
        }}
      </Load>
    </Card>
  )
}
