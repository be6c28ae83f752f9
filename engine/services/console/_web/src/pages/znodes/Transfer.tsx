import { useState } from 'preact/hooks'
import { api, download } from '../../api/client'
import type { ZnodeImport } from '../../api/schema'
import { count, plural } from '../../lib/format'
import { Checkbox, FileField, FormDialog, Notice, Select, TextField, toast } from '../../ui'
import { nameOf, normalize, type Target } from './tree'

export function Export({ target: { path, headers }, onClose }: { target: Target; onClose: () => void }) {
  const [skip, setSkip] = useState(false)
  async function start() {
    await download('GET /znodes/export', { query: { path, skip_denied: skip }, headers }, `${nameOf(path) || 'znodes'}.jsonl`)
  }
  return (
    <FormDialog title={`Export ${path}`} submit="Export" onClose={onClose} onSubmit={start}>
      <p>The file has one line of JSON for each znode, with its type, data and ACL. Ephemeral znodes are left out.</p>
      <Checkbox
        label="Skip znodes that I may not read"
        hint="Otherwise such a znode makes the download fail."
        checked={skip}
        onChange={setSkip}
      />
    </FormDialog>
  )
}

const policies = [
  ['fail', 'Import nothing'],
  ['skip', 'Keep the existing znode'],
  ['overwrite', 'Overwrite the existing znode'],
] as const

/** Checks the file first, and imports it after the user has seen what would change. */
export function Import({
  target: { path, headers },
  onImported,
  onClose,
}: {
  target: Target
  onImported: () => void
  onClose: () => void
}) {
  const [form, setForm] = useState({
    file: undefined as File | undefined,
    path,
    existing: 'skip' as (typeof policies)[number][0],
    acls: true,
  })
  const [checked, setChecked] = useState<{ form: typeof form; plan: ZnodeImport }>()
  const plan = checked?.form === form ? checked.plan : undefined
  async function submit() {
    const query = { path: normalize(form.path), existing: form.existing, acls: form.acls, dry_run: !plan }
    const result = await api('POST /znodes/import', { query, raw: form.file, contentType: 'application/x-ndjson', headers })
    if (!plan) {
      setChecked({ form, plan: result })
      return false
    }
    toast(`Imported ${plural(result.created + result.updated, 'znode')}`)
    onImported()
  }
  return (
    <FormDialog
      title="Import a subtree"
      submit={plan ? 'Import' : 'Check file'}
      danger={!!plan?.updated}
      onClose={onClose}
      onSubmit={submit}
    >
      <FileField label="File" required hint="An export of a subtree, in JSON Lines." onChange={(file) => setForm({ ...form, file })} />
      <TextField
        label="Target path"
        required
        mono
        hint="The root of the exported subtree becomes this znode."
        value={form.path}
        onInput={(to) => setForm({ ...form, path: to })}
      />
      <Select label="If a znode exists" value={form.existing} options={policies} onChange={(existing) => setForm({ ...form, existing })} />
      <Checkbox
        label="Apply the file's ACLs"
        hint="Otherwise everyone may read and change the new znodes."
        checked={form.acls}
        onChange={(acls) => setForm({ ...form, acls })}
      />
      <div role="status">
        {plan && (
          <Notice tone={plan.updated > 0 ? 'warn' : 'info'}>
            The import will create {plural(plan.created, 'znode')}, overwrite {count(plan.updated)}, and skip {count(plan.skipped)}.
          </Notice>
        )}
      </div>
    </FormDialog>
  )
}
