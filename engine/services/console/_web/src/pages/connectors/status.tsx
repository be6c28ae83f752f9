import type { Connector, ConnectorCounters, ConnectorFinding, ConnectorTest } from '../../api/schema'
import { bytes, capitalize, missing, plural, words } from '../../lib/format'
import { Badge, Button, Message, Notice } from '../../ui'

const tones = { RUNNING: 'ok', PAUSED: 'warn', STOPPED: 'neutral', FAILED: 'bad', UNASSIGNED: 'warn' } as const

export const State = ({ state }: { state: Connector['state'] }) => <Badge tone={tones[state]}>{words(state.toLowerCase())}</Badge>

/** A connector runs even while it cannot reach the other side, which must not look healthy. */
export function Condition({ connector: { state, findings } }: { connector: Connector }) {
  const tone = findings.some((f) => f.bad) ? 'bad' : 'warn'
  if (state !== 'RUNNING' || findings.length === 0) return <State state={state} />
  const down = findings.some((f) => f.code === 'link-down' || f.code === 'remote-unavailable')
  return <Badge tone={tone}>{down ? 'Disconnected' : 'Running'}</Badge>
}

/** Sums a counter over a connector's tasks. */
export const total = (connector: Connector, counter: keyof ConnectorCounters) =>
  connector.tasks.reduce((sum, task) => sum + BigInt(task.counters[counter]), 0n)

/** Describes what still waits to be delivered. Some types count only records, and others only bytes. */
export function backlog(records: bigint | string, size: bigint | string): string {
  return [Number(records) > 0 && plural(records, 'record'), Number(size) > 0 && bytes(size)].filter(Boolean).join(', ') || missing
}

interface FindingsProps {
  findings: Pick<ConnectorFinding, 'bad' | 'text' | 'effect'>[]
  /** Clears all incidents. It is false if the user may not do that. */
  acknowledge: false | (() => Promise<unknown>)
}

/** Lists the findings of a connector or a transform. Incidents share a notice, because one request clears them all. */
export function Findings({ findings, acknowledge }: FindingsProps) {
  const incidents = findings.filter((f) => f.effect)
  const action = acknowledge && (
    <Button small onClick={acknowledge}>
      Acknowledge
    </Button>
  )
  return (
    <>
      {findings
        .filter((f) => !f.effect)
        .map((f) => (
          <Notice key={f.text} tone={f.bad ? 'bad' : 'warn'}>
            <Message text={capitalize(f.text)} />
          </Notice>
        ))}
      {incidents.length > 0 && (
        <Notice tone={incidents.some((f) => f.bad) ? 'bad' : 'warn'} title="Recent incidents" action={action}>
          <ul>
            {incidents.map((f) => (
              <li key={f.text}>
                <Message text={capitalize(f.text)} />
              </li>
            ))}
          </ul>
        </Notice>
      )}
    </>
  )
}

export function TestResult({ test }: { test: ConnectorTest }) {
  return (
    <Notice tone={test.ok ? 'ok' : 'bad'} title={test.ok ? 'The test has passed' : 'The test has failed'}>
      <ul>
        {test.checks.map((check) => (
          <li key={check.name}>
            <Message text={`${capitalize(check.name)}: ${check.ok ? (check.note ?? 'passed') : (check.error ?? 'failed')}`} />
          </li>
        ))}
      </ul>
    </Notice>
  )
}
