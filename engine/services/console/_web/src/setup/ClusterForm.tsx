import { useState } from 'preact/hooks'
import { useAction } from '../api/hooks'
import { bytes, plural } from '../lib/format'
import { joinSecretIn } from '../lib/recoveryFile'
import { Button, Checkbox, ErrorNotice, FileField, Notice, Segmented, Select, Spacer, TextField } from '../ui'
import { type EncryptionChoice, encode, type Order, setup } from './client'
import { Encryption } from './Encryption'
import { type Choice, targetOf } from './Machines'

const filesBytesMax = 4 << 20

const modes = [
  ['create', 'Create a cluster'],
  ['join', 'Join a cluster'],
] as const

const contents = [
  ['empty', 'An empty cluster'],
  ['site', 'A site file'],
  ['backup', 'A backup'],
] as const

const blank = { site: '', password: '', repeated: '', content: 'empty', files: [] as File[], secret: '', address: '' }

interface FieldsProps {
  form: typeof blank
  set: (change: Partial<typeof blank>) => void
}

/** The machine looks for site.toml, so the only candidate gets that name. */
async function siteFiles(files: File[]): Promise<Record<string, string>> {
  if (files.reduce((sum, file) => sum + file.size, 0) > filesBytesMax)
    throw new Error(`the files have over ${bytes(filesBytesMax)}: start with an empty cluster, and apply the site file in its console`)
  const candidates = files.length === 1 ? files : files.filter((f) => /\.toml(\.txt)?$/i.test(f.name) && !/^site-variables\./i.test(f.name))
  const nameOf = (file: File) => (candidates.length === 1 && file === candidates[0] ? 'site.toml' : file.name)
  return Object.fromEntries(await Promise.all(files.map(async (file) => [nameOf(file), await encode(file)])))
}

async function newCluster({ site, password, repeated, content, files }: typeof blank): Promise<Partial<Order>> {
  if (password !== repeated) throw new Error('the two passwords differ')
  return { site, password, restore: content === 'backup', files: content === 'site' ? await siteFiles(files) : undefined }
}

interface ClusterFormProps {
  /** The form keeps its values while it is not shown. */
  shown: boolean
  machines: Choice[]
  onBack: () => void
  onClaimed: () => void
}

export function ClusterForm({ shown, machines, onBack, onClaimed }: ClusterFormProps) {
  const [mode, setMode] = useState<'create' | 'join'>('create')
  const [form, setForm] = useState(blank)
  const [mqtt, setMQTT] = useState(true)
  const [encryption, setEncryption] = useState<EncryptionChoice>()
  const set: FieldsProps['set'] = (change) => setForm((old) => ({ ...old, ...change }))
  const claim = useAction(async () => {
    const cluster = mode === 'join' ? { join: { secret: form.secret, address: form.address } } : await newCluster(form)
    await setup.order({ machines: machines.map(targetOf), names: machines.map((m) => m.name), mqtt, encryption, ...cluster })
    onClaimed()
  })
  function submit(event: Event) {
    event.preventDefault()
    claim.run()
  }
  if (!shown) return null
  return (
    <form class="stack" onInput={claim.forget} onSubmit={submit}>
      <Segmented label="Cluster" value={mode} onChange={setMode} options={modes} />
      {mode === 'create' && machines.length < 3 && (
        <Notice>A cluster needs three machines to survive a failure. You can add more later.</Notice>
      )}
      {mode === 'create' ? <CreateFields form={form} set={set} /> : <JoinFields form={form} set={set} />}
      <Checkbox label="Accept MQTT clients on port 1883" checked={mqtt} onChange={setMQTT} />
      <Encryption value={encryption} onChange={setEncryption} joining={mode === 'join'} machines={machines.length} />
      <ErrorNotice error={claim.error} />
      <div class="inline">
        <Button disabled={claim.busy} onClick={onBack}>
          Back
        </Button>
        <Spacer />
        <Button type="submit" kind="primary" busy={claim.busy}>
          Set up {plural(machines.length, 'machine')}
        </Button>
      </div>
    </form>
  )
}

/** The form of a machine that has kept its settings in a factory reset. */
export function KeptForm({ own, onClaimed }: { own: Choice; onClaimed: () => void }) {
  const [form, setForm] = useState(blank)
  const [code, setCode] = useState('')
  const set: FieldsProps['set'] = (change) => setForm((old) => ({ ...old, ...change }))
  const read = useAction(async (file?: File) => file && set({ secret: await joinSecretIn(file) }))
  const claim = useAction(async () => {
    const cluster = await newCluster(form)
    await setup.order({ machines: [targetOf({ ...own, code })], names: [own.name], mqtt: false, secret: form.secret, ...cluster })
    onClaimed()
  })
  function submit(event: Event) {
    event.preventDefault()
    claim.run()
  }
  return (
    <form class="stack" onInput={claim.forget} onSubmit={submit}>
      <p>The machine has kept its settings, but has no users and no data. The join secret proves that it is yours.</p>
      <FileField label="Recovery file" hint="Select it, or enter the secret below." onChange={read.run} />
      <ErrorNotice error={read.error} />
      <TextField label="Join secret" required mono value={form.secret} onInput={(secret) => set({ secret })} />
      {own.needs_code && <TextField label="Setup code on its screen" required mono value={code} onInput={setCode} />}
      <CreateFields form={form} set={set} />
      <ErrorNotice error={claim.error} />
      <Button type="submit" kind="primary" busy={claim.busy}>
        Set up
      </Button>
    </form>
  )
}

function CreateFields({ form, set }: FieldsProps) {
  const secret = { required: true, type: 'password', autocomplete: 'new-password', minLength: 8 } as const
  return (
    <>
      <TextField label="Site name" required maxLength={64} placeholder="Plant Linz" value={form.site} onInput={(site) => set({ site })} />
      <TextField
        label="Password"
        hint={
          /[^ -~]/.test(form.password) ? 'Some clients, such as kazoo, accept only ASCII.' : 'For the user admin. At least 8 characters.'
        }
        {...secret}
        value={form.password}
        onInput={(password) => set({ password })}
      />
      <TextField label="Repeat the password" {...secret} value={form.repeated} onInput={(repeated) => set({ repeated })} />
      <Select
        label="Start with"
        hint={form.content === 'backup' && 'The next page asks for the file, once the cluster runs.'}
        value={form.content}
        onChange={(content) => set({ content })}
        options={contents}
      />
      {form.content === 'site' && (
        <FileField
          label="Site file"
          required
          hint="Select it together with site-variables.toml and any files that it refers to."
          onChangeAll={(files) => set({ files })}
        />
      )}
    </>
  )
}

function JoinFields({ form, set }: FieldsProps) {
  return (
    <>
      <TextField
        label="Join secret"
        required
        mono
        hint="It is in the recovery details, and under Nodes, Add node in the cluster's console."
        value={form.secret}
        onInput={(secret) => set({ secret })}
      />
      <TextField
        label="Address of a node"
        mono
        placeholder="192.168.1.10"
        hint="Needed only in another subnet, or if the network drops multicast."
        value={form.address}
        onInput={(address) => set({ address })}
      />
    </>
  )
}
