import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import type { ClusterInvitation, ClusterStatus } from '../../api/schema'
import { Checkbox, Copy, Dialog, FormDialog, Notice, Row, Text, TextField, toast } from '../../ui'

function Copyable({ text, label }: { text: string; label: string }) {
  return (
    <div class="copyable">
      <span class="mono" title={label}>
        <Text value={text} />
      </span>
      <Copy text={text} label={`Copy the ${label.toLowerCase()}`} />
    </div>
  )
}

export function AddNode({ cluster, standalone, onClose }: { cluster: ClusterStatus; standalone: boolean; onClose: () => void }) {
  const local = ['localhost', '127.0.0.1', '[::1]'].includes(location.hostname)
  const [address, setAddress] = useState(local ? '' : `${location.hostname}:9601`)
  const [invitation, setInvitation] = useState<ClusterInvitation>()
  const [known] = useState(cluster.nodes.map((n) => n.id))
  async function invite() {
    setInvitation(await api('POST /cluster/invitation', { body: standalone ? { address: address.trim() } : {} }))
    return false
  }
  if (invitation?.secret) {
    const joined = cluster.nodes.filter((n) => !known.includes(n.id))
    return (
      <Dialog title="Add a node" onClose={onClose}>
        <ol class="steps">
          <li>
            On the new machine, start cairn and run this command. Or choose <b>Join a cluster</b> in its console, and enter the address.
            <Copyable label="Command" text={`cairn join ${invitation.address}`} />
          </li>
          <li>
            Enter the join secret. Anyone who has it can add a node.
            <Copyable label="Join secret" text={invitation.secret} />
          </li>
        </ol>
        <div role="status">
          {joined.length > 0 ? (
            <Notice tone="ok">{joined.map((n) => `Node ${n.id} has joined.`).join(' ')}</Notice>
          ) : (
            <Notice>Waiting for a node to join.</Notice>
          )}
        </div>
      </Dialog>
    )
  }
  return (
    <FormDialog
      title="Add a node"
      submit={standalone ? 'Restart as a cluster' : 'Show the join secret'}
      disabled={standalone && !!invitation}
      onClose={onClose}
      onSubmit={invite}
    >
      {!standalone ? (
        <p>A new machine joins with this cluster's address and join secret. It must not have topics or znodes of its own.</p>
      ) : invitation ? (
        <Notice>The node is restarting. If you have to log in again, choose Add node once more.</Notice>
      ) : (
        <>
          <p>This node is standalone. It first restarts as a cluster of one, and keeps its data.</p>
          <TextField
            label="This node's address"
            required
            mono
            placeholder="192.168.1.10:9601"
            hint="Where other nodes will reach it."
            value={address}
            onInput={setAddress}
          />
        </>
      )}
    </FormDialog>
  )
}

export function JoinCluster({ onClose }: { onClose: () => void }) {
  const [address, setAddress] = useState('')
  const [secret, setSecret] = useState('')
  const [custom, setCustom] = useState(false)
  const [port, setPort] = useState('9601')
  const [listen, setListen] = useState('')
  async function join() {
    const listener = custom ? { port: Number(port), listen: listen.trim() || undefined } : {}
    await api('POST /cluster/join', { body: { address: address.trim().replace(/^cairn join\s+/, ''), secret: secret.trim(), ...listener } })
    toast('This node has joined the cluster, and is restarting')
  }
  return (
    <FormDialog title="Join a cluster" submit="Join" onClose={onClose} onSubmit={join}>
      <p>
        Choose <b>Add node</b> in the cluster's console to get its address and secret. This node then restarts, and has the cluster's users.
      </p>
      <TextField label="Cluster address" required mono placeholder="192.168.1.10:9601" value={address} onInput={setAddress} />
      <TextField label="Join secret" required mono value={secret} onInput={setSecret} />
      <Checkbox label="Choose where this node listens for other nodes" checked={custom} onChange={setCustom} />
      {custom && (
        <Row>
          <TextField label="Port" required type="number" min={1} max={65535} value={port} onInput={setPort} />
          <TextField label="Listen address" mono placeholder={`:${port}`} value={listen} onInput={setListen} />
        </Row>
      )}
    </FormDialog>
  )
}
