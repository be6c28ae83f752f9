import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import type { NotificationTarget } from '../../api/schema'
import { FormDialog, Row, Select, TextArea, TextField, toast } from '../../ui'

const formats = [
  ['', 'Slack, Mattermost or your own receiver'],
  ['discord', 'Discord'],
  ['google-chat', 'Google Chat'],
  ['teams', 'Microsoft Teams'],
  ['text', 'Plain text, as for ntfy'],
] as const

const grades = [
  ['', 'Problems'],
  ['note', 'Problems and notes'],
] as const

const withFields = ['url', 'format', 'grade', 'ignore', 'delay', 'ping.url', 'ping.interval']

/** The settings that have no field, and that fit on a line. The others, such as certificates, are kept. */
const isOther = ([key, value]: [string, string]) => !withFields.includes(key) && !value.includes('\n')

function parseSettings(text: string): [string, string][] {
  return text.split('\n').flatMap((line, i) => {
    const [, key, value = ''] = /^\s*([^=]*[^=\s])\s*=(.*)$/.exec(line) ?? []
    if (!key && line.trim() !== '') throw new Error(`line ${i + 1} of the other settings is not name=value`)
    return key ? [[key, value.trim()] as [string, string]] : []
  })
}

interface Props {
  existing?: NotificationTarget
  onSaved: () => void
  onClose: () => void
}

/** Adds a notification target, or changes one. A secret that is left as it is shown stays stored. */
export function TargetForm({ existing, onSaved, onClose }: Props) {
  const stored = Object.entries(existing?.config ?? {})
  const [name, setName] = useState(existing?.name ?? '')
  const [values, setValues] = useState(Object.fromEntries(stored.filter((entry) => !isOther(entry))))
  const [other, setOther] = useState(stored.flatMap((entry) => (isOther(entry) ? [entry.join('=')] : [])).join('\n'))
  const set = (key: string) => (value: string) => setValues({ ...values, [key]: value })
  const text = (key: string) => ({ mono: true, value: values[key] ?? '', onInput: set(key) })
  const choice = (key: string, usual: string) => ({ value: values[key] === usual ? '' : (values[key] ?? ''), onChange: set(key) })
  async function save() {
    const config = Object.fromEntries([...Object.entries(values), ...parseSettings(other)].filter(([, value]) => value !== ''))
    await api('PUT /notifications/{name}', { path: { name: name.trim() }, query: { replace: !!existing }, body: { config } })
    toast(`Saved ${name.trim()}`)
    onSaved()
  }
  return (
    <FormDialog wide title={existing ? `Settings of ${name}` : 'Add target'} submit="Save" onClose={onClose} onSubmit={save}>
      {!existing && <TextField label="Name" required value={name} onInput={setName} />}
      <TextField label="Webhook URL" hint="It is a secret, so it is not shown again." {...text('url')} />
      <Row>
        <Select<string> label="Format" options={formats} {...choice('format', 'json')} />
        <Select<string> label="Send" options={grades} {...choice('grade', 'bad')} />
      </Row>
      <Row>
        <TextField label="Ignored codes" hint="With commas between, such as disk-slow,clock-wrong." {...text('ignore')} />
        <TextField label="Delay" placeholder="1m" hint="How long a finding must last." {...text('delay')} />
      </Row>
      <Row>
        <TextField label="Ping URL" hint="A monitor that raises an alarm when this site stops calling it." {...text('ping.url')} />
        <TextField label="Ping interval" placeholder="5m" {...text('ping.interval')} />
      </Row>
      <TextArea
        label="Other settings"
        mono
        rows={2}
        hint="One name=value per line, such as token, header.NAME or proxy.url."
        value={other}
        onInput={setOther}
      />
    </FormDialog>
  )
}
