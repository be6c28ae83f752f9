import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import type { Schema } from '../../api/schema'
import { href, navigate } from '../../lib/router'
import { Button, FormDialog, Row, Select, TextArea, TextField, toast } from '../../ui'
import { formats, indented } from './text'

type Reference = { id: number; name: string; subject: string; version: string }

const latest = -1

/** Registers a schema, and goes to its version. `base` is the version from which a new one starts. */
export function Register({ base, onDone, onClose }: { base?: Schema; onDone?: () => void; onClose: () => void }) {
  const [typed, setTyped] = useState('')
  const [type, setType] = useState(base?.type ?? 'AVRO')
  const [schema, setSchema] = useState(() => (base ? indented(base) : ''))
  const [rows, setRows] = useState<Reference[]>(base?.references?.map((r, id) => ({ ...r, id, version: String(r.version) })) ?? [])
  const subject = base?.subject ?? typed.trim()
  async function submit() {
    const references = rows.map((r) => ({ name: r.name, subject: r.subject, version: Number(r.version || latest) }))
    const { id, version } = await api('POST /schemas/subjects/{subject}/versions', {
      path: { subject },
      body: { type, schema, references },
    })
    toast(`The schema is version ${version}, with ID ${id}`)
    onDone?.()
    navigate(href(['schemas', subject], { version }))
  }
  return (
    <FormDialog wide title={base ? `New version of ${subject}` : 'Register schema'} submit="Register" onClose={onClose} onSubmit={submit}>
      <Row>
        {!base && (
          <TextField label="Subject" required hint="Usually a topic's name with -value or -key." value={typed} onInput={setTyped} />
        )}
        <Select<string> label="Format" value={type} onChange={setType} options={formats} />
      </Row>
      <TextArea label="Schema" required mono rows={12} value={schema} onInput={setSchema} />
      <References rows={rows} onChange={setRows} />
    </FormDialog>
  )
}

function References({ rows, onChange }: { rows: Reference[]; onChange: (rows: Reference[]) => void }) {
  const edit = (id: number, change: Partial<Reference>) => onChange(rows.map((r) => (r.id === id ? { ...r, ...change } : r)))
  const add = () => onChange([...rows, { id: (rows.at(-1)?.id ?? 0) + 1, name: '', subject: '', version: '' }])
  return (
    <>
      {rows.map((r, i) => (
        <div class="schema-reference" key={r.id} role="group" aria-label={`Reference ${i + 1}`}>
          <TextField label="Imported name" required value={r.name} onInput={(name) => edit(r.id, { name })} />
          <TextField label="From subject" required value={r.subject} onInput={(subject) => edit(r.id, { subject })} />
          <TextField
            label="Version"
            type="number"
            min={1}
            placeholder="Latest"
            value={r.version}
            onInput={(version) => edit(r.id, { version })}
          />
          <Button kind="quiet" icon="trash" label={`Remove reference ${i + 1}`} onClick={() => onChange(rows.toSpliced(i, 1))} />
        </div>
      ))}
      <div>
        <Button small icon="plus" onClick={add}>
          Add reference
        </Button>
      </div>
    </>
  )
}
