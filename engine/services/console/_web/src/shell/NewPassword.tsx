import { useState } from 'preact/hooks'
import { api } from '../api/client'
import { useAction, useQuery } from '../api/hooks'
import { Repairs } from '../pages/cluster/Recovery'
import { Button, Confirmations, ErrorNotice, Notice, TextField } from '../ui'
import { Gate, logIn } from './Login'

/** What a login with the join secret leads to. A new password needs a quorum, so a recovery may have to come first. */
export function NewPassword({ onDone, onLogOut }: { onDone: () => void; onLogOut: () => Promise<void> }) {
  const plan = useQuery('GET /cluster/recovery', {}, 5000).data
  const users = useQuery('GET /users', { query: { limit: 1000 } }).data?.items
  return (
    <Gate wide title="Set a new password">
      {plan && !plan.quorum ? (
        <>
          <Notice tone="warn">
            A password can change only while the cluster has a quorum. Switch the other machines on, or recover it first.
          </Notice>
          <Repairs plan={plan} />
        </>
      ) : users?.length === 0 ? (
        <Notice action={<a href={`http://${location.hostname}/`}>Open the setup</a>}>
          The cluster has no users. After a factory reset, set it up again, or put a cairn.toml with [admin] on the machine's card.
        </Notice>
      ) : (
        <Form admin={users?.find((user) => user.role === 'admin')?.name ?? ''} onDone={onDone} />
      )}
      <Button onClick={onLogOut}>Cancel</Button>
      <Confirmations />
    </Gate>
  )
}

function Form({ admin, onDone }: { admin: string; onDone: () => void }) {
  const [typed, setTyped] = useState<string>()
  const [password, setPassword] = useState('')
  const [repeated, setRepeated] = useState('')
  const name = (typed ?? admin).trim()
  const change = useAction(async () => {
    if (password !== repeated) throw new Error('the two passwords differ')
    await api('PATCH /users/{name}', { path: { name }, body: { password, role: admin ? undefined : 'admin' } })
    await logIn(name, password)
    onDone()
  })
  function submit(event: Event) {
    event.preventDefault()
    change.run()
  }
  const secret = { required: true, type: 'password', autocomplete: 'new-password', minLength: 8 } as const
  return (
    <form class="stack" onSubmit={submit}>
      <TextField
        label="User"
        required
        hint={!admin && 'This user becomes an admin.'}
        autocomplete="username"
        value={typed ?? admin}
        onInput={setTyped}
      />
      <TextField
        label="New password"
        hint="Clients that log in as this user need it too."
        {...secret}
        value={password}
        onInput={setPassword}
      />
      <TextField label="Repeat the password" {...secret} value={repeated} onInput={setRepeated} />
      <ErrorNotice error={change.error} />
      <Button type="submit" kind="primary" busy={change.busy}>
        Set password and log in
      </Button>
    </form>
  )
}
