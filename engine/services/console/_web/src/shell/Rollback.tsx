import { api } from '../api/client'
import { useQuery } from '../api/hooks'
import { duration } from '../lib/format'
import { useSession } from '../lib/session'
import { Button, Notice, toast } from '../ui'

/** Warns, above every page of a machine with the image, while its new settings are unconfirmed. */
export function Rollback() {
  const { admin } = useSession()
  const status = useQuery('GET /appliance', {}, 5000)
  const seconds = status.data?.settings_rollback_seconds
  if (!seconds) return null
  async function keep() {
    await api('POST /appliance/settings/confirmation').finally(status.reload)
    toast('The settings are kept')
  }
  const action = admin && (
    <Button small kind="primary" onClick={keep}>
      Keep settings
    </Button>
  )
  return (
    <div class="page banner">
      <Notice tone="warn" action={action}>
        The new settings are rolled back in {duration(seconds * 1000)}, unless an admin keeps them.
      </Notice>
    </div>
  )
}
