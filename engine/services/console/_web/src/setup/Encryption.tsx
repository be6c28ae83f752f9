import { save } from '../api/client'
import { useLoad } from '../api/hooks'
import { Button, Checkbox, ErrorNotice, Notice, TextField } from '../ui'
import { type EncryptionChoice, setup } from './client'

interface EncryptionProps {
  value?: EncryptionChoice
  onChange: (value?: EncryptionChoice) => void
  joining: boolean
  machines: number
}

/** The owner enters the key from the saved file, which proves that it was saved. */
export function Encryption({ value, onChange, joining, machines }: EncryptionProps) {
  return (
    <>
      <Checkbox label="Encrypt the data" checked={!!value} onChange={(on) => onChange(on ? { recovery_key: '', tpm: false } : undefined)} />
      {value && (
        <>
          <p>The machines unlock each other. One that starts alone needs the recovery key, so keep that away from the machines.</p>
          {!joining && <NewKey />}
          <TextField
            label="Recovery key"
            required
            mono
            hint={joining ? "Enter the key of the cluster's other machines." : 'Open the downloaded file, and copy the key from it.'}
            value={value.recovery_key}
            onInput={(recovery_key) => onChange({ ...value, recovery_key })}
          />
          <Checkbox label="Also unlock with the TPM" checked={value.tpm} onChange={(tpm) => onChange({ ...value, tpm })} />
          {value.tpm && <Notice tone="warn">A TPM protects a stolen disk, but a stolen machine still unlocks itself.</Notice>}
          {!value.tpm && !joining && machines === 1 && (
            <Notice tone="warn">Without a TPM, a single machine needs the recovery key at every start.</Notice>
          )}
        </>
      )}
    </>
  )
}

function NewKey() {
  const { data, error, reload } = useLoad(setup.recoveryKey, [])
  return (
    <>
      <ErrorNotice error={error} retry={reload} />
      <Button icon="download" disabled={!data} onClick={() => save(data?.recovery_key ?? '', 'cairn-recovery-key.txt')}>
        Download a new recovery key
      </Button>
    </>
  )
}
