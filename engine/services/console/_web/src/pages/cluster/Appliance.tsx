// The pages of a machine that runs cairn's image. They manage the node that serves the console.
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { api, download, text, upload } from '../../api/client'
import { useLoad, useQuery } from '../../api/hooks'
import type { ApplianceStatus } from '../../api/schema'
import { bytes, count, dateTime, duration } from '../../lib/format'
import { href, type PageProps, useParam } from '../../lib/router'
import { useSession } from '../../lib/session'
import {
  Button,
  Card,
  Checkbox,
  Code,
  confirm,
  Empty,
  Facts,
  FileField,
  FormDialog,
  Load,
  Menu,
  Notice,
  Page,
  SearchField,
  Spacer,
  Tabs,
  Text,
  TextArea,
  TextField,
  Toolbar,
  toast,
} from '../../ui'
import { askTime } from './ClusterTime'
import { AddPeer, Reach } from './Connectivity'
import { EncryptMachine } from './Conversion'
import { Disks } from './Disks'
import { Network } from './Network'

const tabs = ['Status', 'Log', 'Network', 'Settings', 'Disks'].map((label) => ({
  id: label.toLowerCase(),
  label,
  href: href(['machine', label.toLowerCase()]),
}))

const views = new Map(Object.entries({ log: Log, network: Network, settings: Settings, disks: Disks }))

const reboot = () =>
  confirm({
    title: 'Reboot this machine?',
    body: 'Its node is unavailable until the machine is up again.',
    action: 'Reboot',
    run: () => api('POST /appliance/reboot').then(() => toast('The machine is rebooting')),
  })

const powerOff = () =>
  confirm({
    title: 'Power off this machine?',
    body: 'Only someone at the machine can turn it on again.',
    action: 'Power off',
    run: () => api('POST /appliance/power-off').then(() => toast('The machine is powering off')),
  })

export function Appliance({ params }: PageProps) {
  const { admin } = useSession()
  const status = useQuery('GET /appliance', {}, 5000)
  const [dialog, setDialog] = useState<'update' | 'encrypt' | 'reset'>()
  const close = () => setDialog(undefined)
  const tab = params.tab ?? 'status'
  const Tab = views.get(tab) ?? Status
  const setClock = () => askTime((body) => api('PUT /appliance/time', { body }).then(status.reload))
  const actions = admin && status.data && (
    <>
      <Button kind="primary" icon="upload" onClick={() => setDialog('update')}>
        Update
      </Button>
      <Menu
        label="More actions"
        items={[
          { label: 'Set time', onSelect: setClock },
          { label: 'Reboot', onSelect: reboot },
          { label: 'Encrypt', onSelect: () => setDialog('encrypt') },
          { label: 'Power off', danger: true, onSelect: powerOff },
          { label: 'Factory reset', danger: true, onSelect: () => setDialog('reset') },
        ]}
      />
    </>
  )
  return (
    <Page title="This machine" actions={actions}>
      <Load query={status}>
        {(data) => (
          <>
            <Notices status={data} />
            {admin && <Tabs label="Machine" current={tab} tabs={tabs} />}
            <Tab status={data} />
            {admin && tab === 'status' && (
              <div class="grid">
                <AddPeer />
                <Reach />
              </div>
            )}
          </>
        )}
      </Load>
      {dialog === 'update' && status.data && <Update status={status.data} onClose={close} />}
      {dialog === 'encrypt' && <EncryptMachine onClose={close} />}
      {dialog === 'reset' && <Reset onClose={close} />}
    </Page>
  )
}

function Notices({ status }: { status: ApplianceStatus }) {
  return (
    <>
      {status.needs_recovery_key && (
        <Notice tone="warn" title="This machine needs its recovery key at the next boot">
          Neither a peer nor a TPM can unlock it. Check that you have the key before you reboot, power off, update or install it.
        </Notice>
      )}
      {!status.kept && (
        <Notice title="This version is on trial">
          <Text value={status.trial ?? 'The machine goes back to the previous version unless its node becomes healthy.'} />
        </Notice>
      )}
      {status.failure && (
        <Notice tone="warn" title={`The update to ${status.failure.version} was rolled back`}>
          <Text value={status.failure.why} />
        </Notice>
      )}
    </>
  )
}

function Status({ status }: { status: ApplianceStatus }) {
  return (
    <div class="grid">
      <Card title="System">
        <Facts
          items={[
            ['Version', status.version],
            ['Board', status.board],
            ['Slot', status.slot],
            ['Up for', duration(status.up_seconds * 1000)],
            ['Clock', `${dateTime(status.time_ms)} (${status.time_source ? `set by ${status.time_source}` : 'not set since boot'})`],
          ]}
        />
      </Card>
      <Card title="Network">
        <Code label="Network interfaces" value={status.network} />
      </Card>
    </div>
  )
}

/** The log is cut at its start, and must fit into what Code shows at once. */
const shownCharactersMax = 50_000

function Log() {
  const log = useLoad((signal) => text('GET /appliance/log', { signal }), [], 10_000)
  const [filter, setFilter] = useParam('filter')
  const box = useRef<HTMLDivElement>(null)
  const lines = (log.data ?? '').split('\n').filter((line) => line !== '' && line.toLowerCase().includes(filter.toLowerCase()))
  let first = lines.length
  for (let size = 0; first > 0 && size < shownCharactersMax; first--) size += (lines[first - 1]?.length ?? 0) + 1
  useLayoutEffect(() => box.current?.querySelector('pre')?.scrollTo(0, 1e9), [filter, log.loading])
  return (
    <>
      <Toolbar>
        <SearchField label="Filter lines" value={filter} onInput={setFilter} />
        <Spacer />
        <Button icon="download" onClick={() => download('GET /appliance/log', {}, 'cairn.log')}>
          Download
        </Button>
      </Toolbar>
      <div ref={box} class="stack">
        <Load query={log}>
          {() => (lines.length > 0 ? <Code label="Log" value={lines.slice(first).join('\n')} /> : <Empty title="No line matches" />)}
        </Load>
      </div>
      {first > 0 && (
        <p class="hint">
          These are the last {count(lines.length - first)} of {count(lines.length)} lines. The download has all of them.
        </p>
      )}
    </>
  )
}

function Settings() {
  const file = useQuery('GET /appliance/settings', {})
  const [edited, setEdited] = useState<string>()
  const apply = () =>
    confirm({
      title: 'Apply these settings?',
      body: 'The node restarts. Log in again and choose Keep settings, or the machine goes back to the old settings.',
      action: 'Apply and restart',
      run: () => api('PUT /appliance/settings', { body: { text: edited ?? '' } }).then(() => toast('The node is restarting')),
    })
  return (
    <Load query={file}>
      {(data) => (
        <Card>
          <TextArea label="cairn.toml" mono rows={22} value={edited ?? data.text} onInput={setEdited} />
          <div class="inline">
            <Button kind="primary" disabled={edited === undefined || edited === data.text} onClick={apply}>
              Apply
            </Button>
          </div>
        </Card>
      )}
    </Load>
  )
}

function Update({ status, onClose }: { status: ApplianceStatus; onClose: () => void }) {
  const [file, setFile] = useState<File>()
  const [sent, setSent] = useState<number>()
  const [cancel] = useState(() => new AbortController())
  useLayoutEffect(() => () => cancel.abort(), [])
  async function install() {
    if (!file) return false
    if (file.size > Number(status.update_bytes_max))
      throw new Error(`the file has ${bytes(file.size)}, and an update has at most ${bytes(status.update_bytes_max)}`)
    await upload('POST /appliance/update', file, setSent, cancel.signal).finally(() => setSent(undefined))
    toast('The update is installed, and the machine is rebooting')
  }
  return (
    <FormDialog title="Update this machine" submit="Install and reboot" onClose={onClose} onSubmit={install}>
      <p>
        The machine checks the signature, and reboots into the new version. It goes back to this version if the new one fails. In a cluster,
        choose Update all on the Nodes page instead.
      </p>
      <FileField label="Update file" required hint={`A signed .update file for the board ${status.board}.`} onChange={setFile} />
      {sent !== undefined && <progress aria-label="Upload" value={sent} />}
    </FormDialog>
  )
}

function Reset({ onClose }: { onClose: () => void }) {
  const [keep, setKeep] = useState(true)
  const [force, setForce] = useState(false)
  const [typed, setTyped] = useState('')
  const reset = () => api('POST /appliance/reset', { body: { keep_settings: keep, force } }).then(() => toast('The machine is resetting'))
  return (
    <FormDialog
      title="Reset this machine?"
      submit="Erase and reboot"
      danger
      disabled={typed.trim() !== 'erase'}
      onClose={onClose}
      onSubmit={reset}
    >
      <p>This erases all of the machine's records, znodes, users and keys.</p>
      <Checkbox label="Keep cairn.toml" checked={keep} onChange={setKeep} />
      {keep && (
        <p class="hint">
          If this is the only node, you set it up again afterwards, with the current join secret. Add node on the Nodes page shows that
          secret.
        </p>
      )}
      <Checkbox label="Force the reset, even if other nodes need this one" checked={force} onChange={setForce} />
      <TextField label="Type erase to confirm" mono value={typed} onInput={setTyped} />
    </FormDialog>
  )
}
