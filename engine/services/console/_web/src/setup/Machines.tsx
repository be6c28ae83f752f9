import './setup.css'
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { useAction, useLoad } from '../api/hooks'
import type { NewMachine, SelectedMachine } from '../api/schema'
import { visible } from '../lib/text'
import { Button, Checkbox, ErrorNotice, Text, TextField, toast } from '../ui'

export type Choice = NewMachine & { code?: string }

export const targetOf = ({ address, fingerprint, code }: Choice): SelectedMachine => ({ address, fingerprint, code })

export const hostOf = (address: string) => (address.includes(':') ? `[${address}]` : address)

interface MachinesProps {
  /** An empty address searches by multicast. */
  search: (address: string) => Promise<NewMachine[]>
  blink: (machine: SelectedMachine) => Promise<unknown>
  selected: Choice[]
  onChange: (selected: Choice[]) => void
  /** The machine that serves the page, and so is always selected. */
  own?: NewMachine
}

/** Lists unclaimed machines. A selection is by fingerprint, so a later search cannot change whom it means. */
export function Machines({ search, blink, selected, onChange, own }: MachinesProps) {
  const found = useLoad(() => search(''), [], 5000)
  const [entered, setEntered] = useState<NewMachine[]>([])
  const byFingerprint = new Map<string, Choice>([...entered, ...(found.data ?? []), ...selected].map((m) => [m.fingerprint, m]))
  const isOwn = (m: NewMachine) => m.fingerprint === own?.fingerprint
  const all = [...byFingerprint.values()].sort((a, b) => Number(isOwn(b)) - Number(isOwn(a)) || a.name.localeCompare(b.name))
  const without = (m: Choice) => selected.filter((s) => s.fingerprint !== m.fingerprint)
  return (
    <>
      <ul class="machines" aria-label="New machines">
        {all.map((m) => (
          <Machine key={m.fingerprint} machine={m} linked={!!own && !isOwn(m)} blink={blink}>
            <Checkbox
              label={visible(m.name) + (isOwn(m) ? ' (this machine, always selected)' : '')}
              checked={selected.includes(m)}
              disabled={isOwn(m)}
              onChange={(on) => onChange(on ? [...selected, m] : without(m))}
            />
            {m.needs_code && selected.includes(m) && (
              <TextField
                label={`Setup code on the screen of ${visible(m.name)}`}
                required
                mono
                value={m.code ?? ''}
                onInput={(code) => onChange([...without(m), { ...m, code }])}
              />
            )}
          </Machine>
        ))}
      </ul>
      <ErrorNotice error={found.error} />
      <p class="hint" role="status">
        {found.loading ? 'Searching for new machines.' : 'A new machine appears here about a minute after you switch it on.'}
      </p>
      <ByAddress add={async (address) => setEntered([...entered, ...(await search(address))])} />
    </>
  )
}

interface MachineProps extends Pick<MachinesProps, 'blink'> {
  machine: Choice
  linked: boolean
  children: ComponentChildren
}

function Machine({ machine: m, linked, blink, children }: MachineProps) {
  const identify = () => blink(targetOf(m)).then(() => toast(`${m.name} blinks rapidly, and shows its name on its screen`))
  return (
    <li>
      {children}
      <Button small label={`Blink ${visible(m.name)}`} onClick={identify}>
        Blink
      </Button>
      <p class="hint">
        {linked ? <a href={`http://${hostOf(m.address)}/`}>{m.address}</a> : m.address} · <Text value={`${m.board} · ${m.version}`} />
        <br />
        Fingerprint <span class="mono nowrap">{m.fingerprint.slice(0, 24).match(/.{4}/g)?.join(' ')}</span>
      </p>
    </li>
  )
}

function ByAddress({ add }: { add: (address: string) => Promise<void> }) {
  const [address, setAddress] = useState('')
  const action = useAction(() => add(address.trim()).then(() => setAddress('')))
  function onKeyDown(event: KeyboardEvent) {
    if (event.key !== 'Enter') return
    event.preventDefault() // or the surrounding form would be submitted
    action.run()
  }
  return (
    <>
      <div class="by-address" role="search" onKeyDown={onKeyDown}>
        <TextField label="IP address of a missing machine" mono placeholder="192.168.1.11" value={address} onInput={setAddress} />
        <Button busy={action.busy} disabled={!address.trim()} onClick={action.run}>
          Find
        </Button>
      </div>
      <ErrorNotice error={action.error} />
    </>
  )
}
