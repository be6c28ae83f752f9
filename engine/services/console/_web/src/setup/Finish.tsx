import { useState } from 'preact/hooks'
import { hasStatus, save } from '../api/client'
import { useLoad } from '../api/hooks'
import { capitalize } from '../lib/format'
import { Gate } from '../shell/Login'
import { Badge, Button, Code, Copy, ErrorNotice, Message, Notice, Select } from '../ui'
import { type Progress, setup, token } from './client'
import { Restore } from './Restore'

const labels: Record<string, string> = {
  claim: 'Send the settings to the machines',
  cluster: 'Connect the nodes',
  admin: 'Create the admin',
  secure: 'Require logins, TLS and ACLs',
  'site-file': 'Apply the site file',
  restore: 'Restore the backup',
  password: "Set the admin's password",
  name: 'Name the site',
}

export function Finish() {
  const [result, setResult] = useState<Progress>()
  return result ? <Result result={result} /> : <Steps onDone={setResult} />
}

function Steps({ onDone }: { onDone: (result: Progress) => void }) {
  async function poll() {
    const progress = await setup.progress()
    if (progress.done === progress.steps.length) onDone(progress)
    return progress
  }
  const { data, error, reload } = useLoad(poll, [], 2000)
  return (
    <Gate wide title="Setting up">
      {hasStatus(error, 0) ? (
        <Notice tone="warn">
          The machine does not respond. It may be encrypting its disk. After a power cut, the setup continues when it is on again.
        </Notice>
      ) : (
        <ErrorNotice error={error} />
      )}
      {data && (
        <>
          <ol class="setup-steps" aria-live="polite">
            {data.steps.map((step, i) => (
              <li key={step} class={i > data.done ? 'muted' : undefined}>
                {labels[step] ?? step}
                {i < data.done ? <Badge tone="ok">Done</Badge> : i === data.done && <Badge tone="info">Now</Badge>}
              </li>
            ))}
          </ol>
          {data.detail && (
            <Notice tone={data.needs_backup ? 'bad' : 'neutral'}>
              <Message text={capitalize(data.detail)} />
            </Notice>
          )}
          {data.steps[data.done] === 'restore' && <Restore wanted={!!data.needs_backup} onSent={reload} />}
          <p class="hint">
            If a step is stuck, log in to a machine as admin, to see its log and change its settings:
            {data.machines.map((address) => (
              <span key={address}>
                {' '}
                <a href={`https://${address.includes(':') ? `[${address}]` : address}:9600/ui/#/machine`}>{address}</a>
              </span>
            ))}
          </p>
          <Button icon="download" onClick={() => saveRecoveryFile(data)}>
            Recovery details
          </Button>
        </>
      )}
    </Gate>
  )
}

function recoveryFile({ site, console, machines, names = [], recovery, ca }: Progress): string {
  const comments = [
    `Recovery details of ${site || 'a cairn cluster'}. Keep this file as safe as a password.`,
    '',
    ...names.map((name) => `Console: https://${name}.local:9600/ui/`),
    `Console by address: ${console}`,
    `Machines: ${machines.join(', ')}`,
    'DHCP may change these addresses, but not the names. A fixed address is set under This machine.',
    '',
    'To add a machine, enter the secret in its setup, or copy this file to its card as cairn.toml.',
    'To replace a lost password, select this file under "Forgot the password?" on the login page.',
    'On a machine that waits for its cluster, log in as rescue, with the secret as the password.',
    ...(ca ? ['To fetch ca.pem again: cairn cluster ca --secret-file cairn-recovery.toml'] : []),
    `Where the network drops multicast, add --node ${machines[0]} to commands with --secret-file.`,
  ]
  return `${comments.map((line) => `# ${line}`.trim()).join('\n')}\n\n${recovery}`
}

const saveRecoveryFile = (progress: Progress) => save(recoveryFile(progress), 'cairn-recovery.toml')

function Result({ result }: { result: Progress }) {
  const { site, notes, ca, clients = {} } = result
  const [client, setClient] = useState('kcat')
  async function leave() {
    await setup.close().catch(() => {}) // the ports also close by themselves
    token.set('')
    location.href = result.console
  }
  return (
    <Gate wide title={site ? `${site} is ready` : 'This machine has joined the cluster'}>
      {notes?.map((note) => (
        <Notice key={note}>
          <Message text={note} />
        </Notice>
      ))}
      <h2>Save the recovery details</h2>
      <p>They hold the join secret, which adds machines and replaces a lost password. Keep them as safe as a password.</p>
      <div class="inline">
        <Button kind="primary" icon="download" onClick={() => saveRecoveryFile(result)}>
          Recovery details
        </Button>
        {ca && (
          <Button icon="download" onClick={() => save(ca, 'ca.pem')}>
            ca.pem
          </Button>
        )}
      </div>
      {ca && (
        <>
          <h2>Connect a client</h2>
          <p>Clients need ca.pem and a login. These settings are for the user admin; create a user for each application in the console.</p>
          <div class="by-address">
            <Select
              label="Client"
              value={client}
              onChange={setClient}
              options={Object.keys(clients).map((name) => [name, name] as const)}
            />
            <Copy text={clients[client] ?? ''} label="Copy the settings" />
          </div>
          <Code label="Settings" value={clients[client] ?? ''} />
        </>
      )}
      <Button onClick={leave}>Close the setup and open the console</Button>
      <p class="hint">Your browser shows its warning once more, because the console has the cluster's certificate.</p>
    </Gate>
  )
}
