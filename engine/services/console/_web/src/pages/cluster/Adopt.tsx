import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import type { ClusterStatus } from '../../api/schema'
import { type Choice, Machines, targetOf } from '../../setup/Machines'
import { FormDialog, Notice, Select, TextArea, TextField, toast } from '../../ui'
import { isRemoved } from './NodeTable'

export function Adopt({ cluster, replacing, onClose }: { cluster: ClusterStatus; replacing: number; onClose: () => void }) {
  const [machine, setMachine] = useState<Choice>()
  const [settings, setSettings] = useState<string>()
  const [replaces, setReplaces] = useState(String(replacing))
  const [typed, setTyped] = useState('')
  const dead = cluster.nodes.filter((n) => (!n.alive && !isRemoved(n)) || String(n.id) === replaces)
  async function search(address: string) {
    const found = await api('GET /cluster/new-machines', { query: { address } })
    setSettings((edited) => edited ?? found.settings)
    return found.machines
  }
  async function adopt() {
    if (!machine) return false
    const body = { machine: targetOf(machine), settings, replaces: Number(replaces) }
    const { node } = await api('POST /cluster/new-machines/adoption', { body })
    toast(`${machine.name} has joined as node ${node}${body.replaces ? `, and replaces node ${replaces}` : ''}`)
  }
  const confirmed = replaces === '0' || typed.trim() === replaces
  return (
    <FormDialog title="Adopt a new machine" submit="Adopt" disabled={!machine || !confirmed} onClose={onClose} onSubmit={adopt}>
      <p>Flash the plain image, and switch the machine on in this node's subnet. It gets the join secret, so make sure that it is yours.</p>
      <Machines
        search={search}
        blink={(body) => api('POST /cluster/new-machines/blink', { body })}
        selected={machine ? [machine] : []}
        onChange={(all) => setMachine(all.at(-1))}
      />
      {dead.length > 0 && (
        <Select
          label="In place of"
          value={replaces}
          onChange={setReplaces}
          options={[['0', 'No node'], ...dead.map((n) => [String(n.id), `Node ${n.id}`] as const)]}
        />
      )}
      {replaces !== '0' && (
        <>
          <Notice tone="warn">
            Keep this page open. Once the machine has joined, node {replaces} is removed for good. Records that have no other replica are
            lost.
          </Notice>
          <TextField label={`Type ${replaces} to confirm`} mono value={typed} onInput={setTyped} />
        </>
      )}
      <TextArea
        label="Its cairn.toml"
        hint="The cluster adds secret and join."
        mono
        rows={3}
        value={settings ?? ''}
        onInput={setSettings}
      />
    </FormDialog>
  )
}
