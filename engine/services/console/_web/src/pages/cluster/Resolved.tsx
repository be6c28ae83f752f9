import { useQuery } from '../../api/hooks'
import { capitalize, plural } from '../../lib/format'
import { Icon, Message, Time } from '../../ui'

/** Lists the problems that have ended, so that an owner who was away learns of them. */
export function Resolved() {
  const findings = useQuery('GET /findings/resolved', {}, 10_000).data?.findings ?? []
  if (findings.length === 0) return null
  return (
    <details>
      <summary>{plural(findings.length, 'problem')} resolved recently</summary>
      <ul class="findings">
        {findings.map((f) => (
          <li key={`${f.code} ${f.subject} ${f.node} ${f.resolved}`}>
            <span class="ok" role="img" aria-label="Resolved">
              <Icon name="check" />
            </span>
            <span>
              <span class="muted">
                <Time ms={f.since} /> to <Time ms={f.resolved} />:
              </span>{' '}
              <Message text={capitalize(f.text)} />
            </span>
          </li>
        ))}
      </ul>
    </details>
  )
}
