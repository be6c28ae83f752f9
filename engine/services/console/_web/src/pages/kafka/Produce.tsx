import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import type { Bytes } from '../../api/schema'
import { prettyJSON } from '../../lib/bytes'
import { Button, BytesField, Checkbox, FormDialog, Notice, Row, TextField, toast } from '../../ui'
import { PartitionSelect } from './parts'

type Header = { id: number; name: string; value: string }
type Props = { name: string; partitions: number; onClose: () => void; onDone: () => void }

export function Produce({ name, partitions, onClose, onDone }: Props) {
  const [key, setKey] = useState<Bytes>({ text: '' })
  const [value, setValue] = useState<Bytes>({ text: '' })
  const [tombstone, setTombstone] = useState(false)
  const [partition, setPartition] = useState('')
  const [headers, setHeaders] = useState<Header[]>([])
  const edit = (id: number, change: Partial<Header>) => setHeaders(headers.map((h) => (h.id === id ? { ...h, ...change } : h)))
  const submit = async () => {
    const hasKey = Boolean(key.text || key.base64)
    if (tombstone && !hasKey) throw new Error('A tombstone needs the key that it deletes.')
    const record = {
      key: hasKey ? key : undefined,
      ...(tombstone ? { tombstone } : { value }),
      partition: partition ? Number(partition) : undefined,
      headers: headers.filter((h) => h.name || h.value).map((h) => ({ key: { text: h.name }, value: { text: h.value } })),
    }
    const { records } = await api('POST /topics/{topic}/records', { path: { topic: name }, body: { records: [record] } })
    toast(`Produced to partition ${records[0]?.partition} at offset ${records[0]?.offset}`)
    onDone()
  }
  const brokenJSON = !tombstone && /^\s*[{[]/.test(value.text ?? '') && prettyJSON(value.text ?? '') === undefined
  return (
    <FormDialog title="Produce record" submit="Produce" wide onClose={onClose} onSubmit={submit}>
      {name === '_schemas' && <Notice tone="warn">This topic holds the schema registry. A record here can replace a schema.</Notice>}
      <BytesField label="Key" rows={1} value={key} onChange={setKey} />
      {!tombstone && <BytesField label="Value" value={value} onChange={setValue} />}
      {brokenJSON && <Notice tone="info">The value is not valid JSON. It is stored as you typed it.</Notice>}
      <Checkbox
        label="Tombstone"
        checked={tombstone}
        onChange={setTombstone}
        hint="A null value, which deletes the key from a compacted topic."
      />
      <Row>
        <PartitionSelect partitions={partitions} any="Chosen by the key" value={partition} onChange={setPartition} />
      </Row>
      {headers.map((h, i) => (
        <div class="kafka-header" key={h.id}>
          <TextField label={`Header ${i + 1} name`} value={h.name} onInput={(name) => edit(h.id, { name })} />
          <TextField label={`Header ${i + 1} value`} value={h.value} onInput={(value) => edit(h.id, { value })} />
          <Button
            kind="quiet"
            icon="trash"
            label={`Remove header ${i + 1}`}
            onClick={() => setHeaders(headers.filter((other) => other !== h))}
          />
        </div>
      ))}
      <div>
        <Button small icon="plus" onClick={() => setHeaders([...headers, { id: (headers.at(-1)?.id ?? 0) + 1, name: '', value: '' }])}>
          Add header
        </Button>
      </div>
    </FormDialog>
  )
}
