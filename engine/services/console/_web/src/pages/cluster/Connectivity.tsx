import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import { useAction } from '../../api/hooks'
import type { ReachStep } from '../../api/schema'
import { Button, Card, Checkbox, ErrorNotice, Notice, Text, TextField, toast } from '../../ui'

const submitting = (run: () => unknown) => (event: Event) => {
  event.preventDefault()
  run()
}

export function AddPeer() {
  const [address, setAddress] = useState('')
  const add = useAction(async () => {
    await api('POST /appliance/peers', { body: { address } })
    toast(`The machine will look for a node at ${address}`)
    setAddress('')
  })
  return (
    <Card title="Add a peer" description="If the nodes do not find each other, the network may drop multicast.">
      <form class="stack" onSubmit={submitting(add.run)}>
        <div class="by-address">
          <TextField label="Address of another node" required mono placeholder="192.168.1.11" value={address} onInput={setAddress} />
          <Button type="submit" busy={add.busy}>
            Add
          </Button>
        </div>
        <ErrorNotice error={add.error} />
      </form>
    </Card>
  )
}

export function Reach() {
  const [address, setAddress] = useState('')
  const [tls, setTLS] = useState(false)
  const [steps, setSteps] = useState<ReachStep[]>([])
  const test = useAction(async () => {
    setSteps([])
    setSteps((await api('POST /appliance/reach', { body: { address, tls } })).steps)
  })
  return (
    <Card title="Test a connection" description="The machine connects, and names the step that fails.">
      <form class="stack" onSubmit={submitting(test.run)}>
        <div class="by-address">
          <TextField label="Host and port" required mono placeholder="192.168.1.11:9601" value={address} onInput={setAddress} />
          <Button type="submit" busy={test.busy}>
            Test
          </Button>
        </div>
        <Checkbox label="With TLS and a public CA" checked={tls} onChange={setTLS} />
        <ErrorNotice error={test.error} />
        {steps.map((step) => (
          <Notice key={step.name} tone={step.ok ? 'ok' : 'bad'}>
            <Text value={`${step.name}: ${step.detail}`} />
          </Notice>
        ))}
      </form>
    </Card>
  )
}
