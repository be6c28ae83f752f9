// The conversion of a plain cluster to encrypted machines.
import { useState } from 'preact/hooks'
import { ApiError, api, save } from '../../api/client'
import { useQuery } from '../../api/hooks'
import type { ClusterEncryption } from '../../api/schema'
import { href } from '../../lib/router'
import { Button, Checkbox, Code, Dialog, ErrorNotice, FormDialog, Notice, TextField, toast } from '../../ui'

export function EncryptMachine({ onClose }: { onClose: () => void }) {
  const { data, error } = useQuery('GET /cluster/encryption', { query: { check: true } }, 10_000)
  const [key, setKey] = useState('')
  const [tpm, setTPM] = useState(false)
  const [typed, setTyped] = useState('')
  const first = data?.nodes.every((n) => !n.cipher)
  const generate = async () => save((await api('POST /recovery-keys')).recovery_key, 'cairn-recovery-key.txt')
  async function encrypt() {
    await api('POST /appliance/encryption', { body: { recovery_key: key.trim(), tpm } })
    toast('The machine is restarting. The Nodes page shows when it is encrypted')
  }
  if (data?.nodes.some((n) => n.node === data.node && n.cipher)) {
    return (
      <Dialog title="This machine is already encrypted" onClose={onClose}>
        <p>To encrypt another machine, open its console.</p>
      </Dialog>
    )
  }
  return (
    <FormDialog
      title="Encrypt this machine?"
      submit="Erase and encrypt"
      danger
      disabled={typed.trim() !== 'erase'}
      onClose={onClose}
      onSubmit={encrypt}
    >
      <p>
        The machine erases its data, encrypts its partition, and rejoins as a new node. It refuses unless the cluster has three voters, and
        other nodes have all of its data.
      </p>
      <ErrorNotice error={error} />
      {data?.unsettled && <Notice tone="warn">The cluster is not ready: {data.unsettled}.</Notice>}
      {first && (
        <Button icon="download" onClick={generate}>
          Download a new recovery key
        </Button>
      )}
      <TextField
        label="Recovery key"
        required
        mono
        value={key}
        onInput={setKey}
        hint={
          first
            ? 'Copy it from the downloaded file, and keep that away from the machines.'
            : "Enter the key of the cluster's other machines."
        }
      />
      <Checkbox label="Also unlock with the TPM" hint="A stolen machine then unlocks itself." checked={tpm} onChange={setTPM} />
      <TextField label="Type erase to confirm" mono value={typed} onInput={setTyped} />
    </FormDialog>
  )
}

async function rotateAuditKey() {
  try {
    await api('GET /audit/key')
  } catch (error) {
    if (error instanceof ApiError && error.code === 'no_audit_key') return undefined
    throw error
  }
  return (await api('POST /audit/key')).key
}

export function FinishEncryption({ status, onClose }: { status: ClusterEncryption; onClose: () => void }) {
  const [done, setDone] = useState<{ auditKey?: string; secret: string }>()
  // The join secret comes last, because its rotation ends the offer to repeat these steps.
  async function finish() {
    if (status.old_ca) await api('POST /ca/rotation', { body: { step: 'begin' } })
    const auditKey = await rotateAuditKey()
    setDone({ auditKey, ...(await api('POST /cluster/secret/rotation')) })
    return false
  }
  if (!done) {
    return (
      <FormDialog title="Finish the encryption?" submit="Replace secrets" onClose={onClose} onSubmit={finish}>
        <p>
          This replaces the join secret and the audit key, which plain disks have held, and begins to replace the CA. Clients keep working.
        </p>
      </FormDialog>
    )
  }
  return (
    <Dialog title="The secrets are replaced" onClose={onClose}>
      <p>Put the new join secret into your recovery file, and into each machine's settings.</p>
      <Code label="Join secret" value={done.secret} />
      {done.auditKey && (
        <>
          <p>Give auditors the new audit key.</p>
          <Code label="Audit key" value={done.auditKey} />
        </>
      )}
      {status.old_ca && (
        <p>
          The old CA works until you finish its replacement under <a href={href(['security'])}>Security policy</a>.
        </p>
      )}
      <p>Also change the passwords of users, and the credentials of connectors, backups and notifications.</p>
    </Dialog>
  )
}
