import { useState } from 'preact/hooks'
import { download } from '../../api/client'
import { dateTime } from '../../lib/format'
import { href } from '../../lib/router'
import { useSession } from '../../lib/session'
import { Checkbox, Dialog, FormDialog, Message, Notice, TextField, toast } from '../../ui'

/** The node's envelope.PassphraseMin. */
const passphraseMin = 12

/** A backup holds the CA's private key, so the node wants an admin even while it has no users. */
export function NeedsAdmin({ title, onClose }: { title: string; onClose: () => void }) {
  return (
    <Dialog title={title} onClose={onClose}>
      <p>
        Backups hold the cluster's keys, so they need the login of an admin. <a href={href(['users'])}>Create an admin</a> unless there is
        one, and log in.
      </p>
    </Dialog>
  )
}

export function Backup({ quorum, onClose }: { quorum: boolean; onClose: () => void }) {
  const [passphrase, setPassphrase] = useState('')
  const [repeated, setRepeated] = useState('')
  const [plain, setPlain] = useState(false)
  const [running, setRunning] = useState(false)
  const { role } = useSession()
  async function start() {
    if (!plain && [...passphrase.trim()].length < passphraseMin)
      throw new Error(`The passphrase needs at least ${passphraseMin} characters.`)
    if (!plain && passphrase !== repeated) throw new Error('The passphrases differ.')
    const headers = plain ? undefined : { 'X-Cairn-Passphrase': encodeURIComponent(passphrase) }
    setRunning(true)
    const name = `backup-${dateTime(Date.now()).slice(0, 10)}.cairn`
    await download('POST /backup', { query: { unencrypted: plain }, headers }, name).finally(() => setRunning(false))
    toast('The backup is complete')
  }
  if (role !== 'admin') return <NeedsAdmin title="Back up the cluster" onClose={onClose} />
  return (
    <FormDialog title="Back up the cluster" submit="Download backup" disabled={!quorum} onClose={onClose} onSubmit={start}>
      <p>
        The file holds the topics with their records, the group offsets, znodes, users, ACLs and quotas. To get a topic back from it, choose{' '}
        <b>Restore topic</b> under <a href={href(['topics'])}>Topics</a>.{' '}
        <Message text="`cairn restore` loads the whole file into a new cluster." />
      </p>
      {!plain && (
        <>
          <TextField
            label="Passphrase"
            required
            type="password"
            autocomplete="new-password"
            hint={`At least ${passphraseMin} characters. Without it, the backup cannot be restored.`}
            value={passphrase}
            onInput={setPassphrase}
          />
          <TextField
            label="Repeat the passphrase"
            required
            type="password"
            autocomplete="new-password"
            value={repeated}
            onInput={setRepeated}
          />
        </>
      )}
      <Checkbox label="Do not encrypt the backup" checked={plain} onChange={setPlain} />
      {plain && <Notice tone="warn">The file contains the CA's private key and the password hashes. Keep it as safe as a password.</Notice>}
      {running && <Notice>The backup is running. It needs a leader for every partition, and waits a while for a missing one.</Notice>}
      {!quorum && <Notice tone="bad">A backup needs a quorum. Start the missing nodes first.</Notice>}
    </FormDialog>
  )
}
