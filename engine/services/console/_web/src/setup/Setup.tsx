// The setup of new machines. An unclaimed machine serves it in place of the console.
import { useState } from 'preact/hooks'
import { hasStatus } from '../api/client'
import { useLoad } from '../api/hooks'
import type { NewMachine } from '../api/schema'
import { plural } from '../lib/format'
import { Gate } from '../shell/Login'
import { Button, ErrorNotice, Notice, Toasts } from '../ui'
import { ClusterForm, KeptForm } from './ClusterForm'
import { type OwnMachine, setup, token } from './client'
import { Finish } from './Finish'
import { type Choice, Machines } from './Machines'

/** Returns null if this browser has already claimed the machine. */
async function ownMachine(): Promise<OwnMachine | null> {
  try {
    return await setup.machine()
  } catch (error) {
    if (hasStatus(error, 409) && token.get()) return null
    throw error
  }
}

export function Setup() {
  const own = useLoad(ownMachine, [])
  const [claimed, setClaimed] = useState(false)
  return (
    <>
      {claimed || own.data === null ? (
        <Finish />
      ) : own.data?.kept ? (
        <Gate wide title="Set up this machine again">
          <KeptForm own={own.data} onClaimed={() => setClaimed(true)} />
        </Gate>
      ) : own.data ? (
        <Questions own={own.data} onClaimed={() => setClaimed(true)} />
      ) : (
        own.error !== undefined && (
          <Gate title="This machine cannot be set up">
            <ErrorNotice error={own.error} retry={own.reload} />
          </Gate>
        )
      )}
      <Toasts />
    </>
  )
}

function Questions({ own, onClaimed }: { own: NewMachine; onClaimed: () => void }) {
  const [selected, setSelected] = useState<Choice[]>([own])
  const [chosen, setChosen] = useState(false)
  const minutes = Math.ceil(Math.min(...selected.map((m) => m.seconds_left)) / 60)
  function next(event: Event) {
    event.preventDefault()
    setChosen(true)
  }
  return (
    <Gate wide title={chosen ? 'Set up the cluster' : 'Select your machines'}>
      {!chosen && (
        <form class="stack" onSubmit={next}>
          <p>
            Only the selected machines get the cluster's secrets. To be sure that one is yours, make it blink, or compare the fingerprint on
            its screen. To leave this machine out, follow the address of another.
          </p>
          <Machines own={own} search={setup.search} blink={setup.blink} selected={selected} onChange={setSelected} />
          {minutes <= 10 && <Notice tone="warn">Finish within {plural(minutes, 'minute')}, or switch the machines off and on.</Notice>}
          <Button type="submit" kind="primary">
            Continue with {plural(selected.length, 'machine')}
          </Button>
        </form>
      )}
      <ClusterForm shown={chosen} machines={selected} onBack={() => setChosen(false)} onClaimed={onClaimed} />
    </Gate>
  )
}
