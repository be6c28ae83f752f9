import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { ApiError, api, hasStatus, secret } from '../api/client'
import { useAction } from '../api/hooks'
import type { LoginState } from '../api/schema'
import { capitalize } from '../lib/format'
import { joinSecretIn } from '../lib/recoveryFile'
import { Button, ErrorNotice, FileField, Message, Notice, TextField } from '../ui'

/** The frame of what is shown before there is a session. */
export function Gate({ title, wide, children }: { title: string; wide?: boolean; children: ComponentChildren }) {
  useEffect(() => {
    document.title = title
    document.querySelector('input')?.focus()
  }, [title])
  return (
    <main class={wide ? 'gate wide' : 'gate'}>
      <div class="card">
        <img src="icon.svg" alt="" width="40" height="40" />
        <h1>{title}</h1>
        {children}
      </div>
    </main>
  )
}

export async function logIn(user: string, password: string) {
  const session = await api('POST /session', { body: { user, password } })
  secret.set(session.secret ?? '')
  if ((await api('GET /session/state')).login_required) {
    throw new Error('the browser did not keep the session cookie: allow cookies for this site, and use HTTPS behind a proxy')
  }
}

function ForgottenPassword({ onDone }: { onDone: () => void }) {
  const rescue = useAction(async (file?: File) => {
    if (!file) return
    try {
      await logIn('rescue', await joinSecretIn(file))
    } catch (error) {
      throw hasStatus(error, 401) ? new Error('the file is from another cluster, or an eviction has replaced its join secret since') : error
    }
    onDone()
  })
  return (
    <details>
      <summary>Forgot the password?</summary>
      <div class="stack">
        <FileField label="Recovery file" hint="Select cairn-recovery.toml, or the cairn.toml that you flashed." onChange={rescue.run} />
        <ErrorNotice error={rescue.error} />
      </div>
    </details>
  )
}

function FirstLogin() {
  return (
    <details>
      <summary>First login?</summary>
      <p>
        <Message text="A new cluster has the user `admin`. To print its password, run `cairn user initial-password` on a node's machine. With a package, use `sudo`." />
      </p>
    </details>
  )
}

type Props = { expired: boolean; state: LoginState; onDone: () => void; onCancel: () => void }

/** The login form. If the state has a session, the visitor is anonymous, and may go back to it. */
export function Login({ expired, state, onDone, onCancel }: Props) {
  const { error: refusal, waiting, session } = state
  const cancel = session && <Button onClick={onCancel}>Continue without a login</Button>
  const [user, setUser] = useState('')
  const [password, setPassword] = useState('')
  const login = useAction(async () => {
    try {
      await logIn(user.trim(), password)
    } catch (error) {
      throw error instanceof ApiError && error.code === 'no_login_needed' ? new Error('the cluster has no user of this name') : error
    }
    onDone()
  })
  const unencrypted = session && !session.local && location.protocol === 'http:'
  if (refusal?.status === 403 || unencrypted) {
    // The node would refuse a password, but only after it has crossed the network unencrypted.
    return (
      <Gate title="This connection accepts no login">
        {refusal ? <ErrorNotice error={new ApiError(refusal)} /> : <p>Plain HTTP would expose the password on the network.</p>}
        {location.protocol === 'http:' && (
          <>
            <a class="button primary" href={location.href.replace('http:', 'https:')}>
              Continue with HTTPS
            </a>
            <p class="hint">Your browser warns about the cluster's certificate until you add an exception.</p>
          </>
        )}
        {cancel}
      </Gate>
    )
  }
  return (
    <Gate title="Log in to cairn">
      {waiting && (
        <>
          <Notice tone="warn">
            <Message text={capitalize(waiting)} />
          </Notice>
          <p>
            Log in as the admin of this machine's settings, or as <b>rescue</b> with the join secret.
          </p>
        </>
      )}
      {expired && <Notice>Your session has ended. Log in to continue.</Notice>}
      <form
        class="stack"
        onSubmit={(event) => {
          event.preventDefault()
          login.run()
        }}
      >
        <TextField label="User" required autocomplete="username" value={user} onInput={setUser} />
        <TextField label="Password" required type="password" autocomplete="current-password" value={password} onInput={setPassword} />
        <ErrorNotice error={login.error} />
        <Button type="submit" kind="primary" busy={login.busy}>
          Log in
        </Button>
      </form>
      {cancel}
      {state.appliance || session?.appliance ? <ForgottenPassword onDone={onDone} /> : <FirstLogin />}
    </Gate>
  )
}
