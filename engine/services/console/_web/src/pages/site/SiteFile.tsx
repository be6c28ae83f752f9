import { useState } from 'preact/hooks'
import { ApiError, api, download } from '../../api/client'
import { useAction, useQuery } from '../../api/hooks'
import type { SitePlan } from '../../api/schema'
import { toBase64 } from '../../lib/bytes'
import { bytes, capitalize } from '../../lib/format'
import { useSession } from '../../lib/session'
import { Button, Card, ErrorNotice, FileField, Load, Message, Notice, Page, TextArea, toast } from '../../ui'
import { isConflict } from '../conflict'
import { Plan } from './Plan'

/** Leaves room for Base64 in the route's limit of 4 MiB. */
const uploadBytesMax = 3_000_000

const encode = async (file: File) => toBase64(new Uint8Array(await file.arrayBuffer()))

async function read(file: File, referenced: File[], variables: string) {
  if ([file, ...referenced].reduce((sum, f) => sum + f.size, 0) > uploadBytesMax) {
    throw new Error(`the files exceed ${bytes(uploadBytesMax)}: upload large models under Transforms first, or use \`cairn apply\``)
  }
  try {
    const files = await Promise.all(referenced.map(async (f) => [f.name, await encode(f)] as const))
    return { name: file.name, content: await encode(file), variables, files: Object.fromEntries(files) }
  } catch {
    throw new Error('a file has changed since it was selected: select it again')
  }
}

const Lines = ({ lines }: { lines: string[] }) => (
  <ul>
    {lines.map((line) => (
      <li key={line}>
        <Message text={capitalize(line)} />
      </li>
    ))}
  </ul>
)

/** Lists all mistakes of a file, so that one attempt shows every missing secret. */
function Mistakes({ error }: { error: unknown }) {
  if (!(error instanceof ApiError) || error.details.length < 2) return <ErrorNotice error={error} />
  return (
    <Notice tone="bad" title={`The file has ${error.details.length} problems`}>
      <Lines lines={error.details.map((d) => d.message)} />
    </Notice>
  )
}

export function SiteFile() {
  const doctor = useQuery('GET /doctor', {}, 30_000)
  const exported = useQuery('GET /site-file', {})
  const omitted = exported.data?.omitted
  const { admin } = useSession()
  const [file, setFile] = useState<File>()
  const [referenced, setReferenced] = useState<File[]>([])
  const [variables, setVariables] = useState('')
  // An apply sends exactly the upload whose plan is shown.
  const [compared, setCompared] = useState<{ upload: Awaited<ReturnType<typeof read>>; plan: SitePlan; earlier?: SitePlan }>()
  const compare = useAction(async (chosen: File) => {
    setCompared(undefined)
    const upload = await read(chosen, referenced, variables)
    setCompared({ upload, plan: await api('POST /site-file/text', { body: { ...upload, dry_run: true } }) })
  })
  async function apply(allowed: string[]) {
    if (!compared) return
    const { upload, plan: earlier } = compared
    const body = { ...upload, version: earlier.version, allow_loss: allowed }
    const result = await api('POST /site-file/text', { body }).catch((error) => (isConflict(error) ? undefined : Promise.reject(error)))
    if (!result || result.changes.some((change) => change.blocked)) {
      setCompared({ upload, earlier, plan: await api('POST /site-file/text', { body: { ...upload, dry_run: true } }) })
      return
    }
    toast('Applied the site file')
    setCompared(undefined)
    doctor.reload()
  }
  const changing =
    <T,>(set: (value: T) => void) =>
    (value: T) => {
      set(value)
      setCompared(undefined)
      compare.forget()
    }
  if (!admin && !exported.data) {
    return (
      <Page title="Site file">
        <Load query={exported}>{() => null}</Load>
      </Page>
    )
  }
  const exportButton = (
    <Button icon="download" onClick={() => download('GET /site-file/text', {}, 'site.toml')}>
      Export
    </Button>
  )
  return (
    <Page title="Site file" description="One file describes this site's topics, users, connectors and more." actions={exportButton}>
      {doctor.data?.findings
        .filter((f) => f.code.startsWith('site-file-'))
        .map((f) => (
          <Notice key={f.code} tone={f.grade === 'bad' ? 'bad' : 'warn'}>
            <Message text={capitalize(f.text)} />
          </Notice>
        ))}
      {omitted && (
        <Notice title="The export leaves out what only a node's own file defines">
          <Lines lines={omitted} />
        </Notice>
      )}
      <Card title="Apply a file" description="Nothing changes until you have seen the differences.">
        <div class="stack">
          <FileField label="Site file" onChange={changing(setFile)} />
          <FileField label="Referenced files" hint="Its secrets, steps and models, if any." onChangeAll={changing(setReferenced)} />
          <TextArea
            label="Variables"
            mono
            rows={2}
            hint={'One per line, such as site = "shop7".'}
            value={variables}
            onInput={changing(setVariables)}
          />
          <div class="inline">
            <Button kind="primary" icon="search" busy={compare.busy} disabled={!file} onClick={() => file && compare.run(file)}>
              Compare
            </Button>
          </div>
          <Mistakes error={compare.error} />
        </div>
      </Card>
      {compared && <Plan plan={compared.plan} earlier={compared.earlier} onApply={apply} />}
    </Page>
  )
}
