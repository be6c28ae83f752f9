import { capitalize } from '../lib/format'
import { place } from '../lib/router'
import { useStore } from '../lib/store'
import { Appliance } from '../pages/cluster/Appliance'
import { Button, Confirmations, Message, Notice } from '../ui'
import { Rollback } from './Rollback'

/** The console of a machine that has no cluster yet. */
export function Rescue({ waiting, silent, onLogOut }: { waiting: string; silent: boolean; onLogOut: () => Promise<void> }) {
  const [, tab = 'status'] = useStore(place).segments
  const action = (
    <Button small onClick={silent ? () => location.reload() : onLogOut}>
      {silent ? 'Reload' : 'Log out'}
    </Button>
  )
  return (
    <main class="rescue stack">
      <Notice tone="warn" action={action}>
        <Message text={silent ? 'The node may have restarted or found its cluster. It then has a new certificate.' : capitalize(waiting)} />
      </Notice>
      <Rollback />
      <Appliance params={{ tab }} />
      <Confirmations />
    </main>
  )
}
