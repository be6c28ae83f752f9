import { useQuery } from '../../api/hooks'
import { plural } from '../../lib/format'
import { Code, Notice } from '../../ui'

/** Warns before the first user is created: MQTT devices that send a login are then refused unless it is a user's. */
export function IgnoredLogins() {
  const { clients = [], omitted = 0 } = useQuery('GET /mqtt/ignored-logins', {}).data ?? {}
  if (clients.length === 0) return null
  return (
    <Notice tone="warn" title={`${plural(clients.length + omitted, 'MQTT device')} will be refused`}>
      They send a login, which is ignored while there are no users. Create their users too, before they next connect.
      <Code label="MQTT devices" value={clients.map((c) => `${c.client_id} as ${c.user} from ${c.address}`).join('\n')} />
    </Notice>
  )
}
