import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import type { Bytes } from '../../api/schema'
import { BytesField, Checkbox, FormDialog, Notice, Row, Select, TextField, toast } from '../../ui'

const qosLevels: [string, string][] = [
  ['0', '0: at most once'],
  ['1', '1: at least once'],
  ['2', '2: exactly once'],
]

export function Publish({ to = '', onClose }: { to?: string; onClose: () => void }) {
  const [topic, setTopic] = useState(to)
  const [payload, setPayload] = useState<Bytes>({ text: '' })
  const [qos, setQos] = useState('1')
  const [retain, setRetain] = useState(false)
  const [contentType, setContentType] = useState('')
  async function submit() {
    await api('POST /mqtt/messages', { body: { topic, payload, qos: Number(qos), retain, content_type: contentType.trim() } })
    toast('Message published')
  }
  const hint = topic !== topic.trim() && 'The white space at its start or end is part of the name.'
  return (
    <FormDialog title="Publish message" submit="Publish" wide onClose={onClose} onSubmit={submit}>
      <TextField label="Topic" required mono placeholder="valves/7/set" hint={hint} value={topic} onInput={setTopic} />
      <BytesField label="Payload" value={payload} onChange={setPayload} />
      <Row>
        <Select label="QoS" value={qos} onChange={setQos} options={qosLevels} />
        <TextField label="Content type" placeholder="None" value={contentType} onInput={setContentType} />
      </Row>
      <Checkbox label="Retain" checked={retain} onChange={setRetain} hint="Clients that subscribe later also receive this message." />
      {retain && !payload.text && !payload.base64 && <Notice tone="warn">An empty payload deletes the topic's retained message.</Notice>}
    </FormDialog>
  )
}
