import { api } from '../../api/client'
import { useQuery } from '../../api/hooks'
import type { GuessedPeriod, TimeConfirmation } from '../../api/schema'
import { dateTime, duration } from '../../lib/format'
import { useSession } from '../../lib/session'
import { Button, Card, confirm, Facts, Load, Notice, toast } from '../../ui'

const sources = { majority: 'Most nodes', ntp: 'NTP', admin: 'An admin', 'running-time': 'Nothing', unknown: 'Nothing yet' } as const

/** The difference from this computer's clock from which it is shown, in milliseconds. */
const skewMax = 5 * 60_000

/** Asks whether this computer's time is right, and then sends it. */
export const askTime = (send: (body: TimeConfirmation) => Promise<unknown>) =>
  confirm({
    title: "Set the cluster's time to this computer's?",
    body: `This computer's time is ${dateTime(Date.now())}. Machines with the cairn image set their clocks, and downtime then counts towards retention.`,
    action: 'Set time',
    run: () => send({ time_ms: String(Date.now()) }).then(() => toast('The time is set')),
  })

const period = (p: GuessedPeriod): string =>
  `${dateTime(Number(p.from_ms))} to ${p.correction_ms === '0' ? 'now' : dateTime(Number(p.until_ms))}`

/** Shows the time that timestamps use, and lets an admin set it. */
export function ClusterTime() {
  const query = useQuery('GET /cluster/time', {}, 5000)
  const set = useSession().admin && (
    <Button small onClick={() => askTime((body) => api('PUT /cluster/time', { body }).then(query.reload))}>
      Set time
    </Button>
  )
  return (
    <Card title="Time" actions={set}>
      <Load query={query}>
        {(time) => {
          const skew = Math.abs(Number(time.time_ms) - Date.now())
          return (
            <div class="stack">
              {time.guessed && <Notice tone="warn">The time is a guess, because no clock has kept it.</Notice>}
              <Facts
                items={[
                  ["Cluster's time", dateTime(Number(time.time_ms))],
                  skew > skewMax && ['Difference from this computer', duration(skew)],
                  ['Confirmed by', sources[time.source]],
                  Number(time.unconfirmed_ms) > skewMax && ['Not counted towards retention', duration(Number(time.unconfirmed_ms))],
                  time.guessed_periods.length > 0 && ['Guessed timestamps', time.guessed_periods.map(period).join('; ')],
                ]}
              />
            </div>
          )
        }}
      </Load>
    </Card>
  )
}
