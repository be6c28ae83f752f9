import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { ApiError, api, secret } from '../api/client'
import { useAction } from '../api/hooks'
import type { LoginState } from '../api/schema'
import { capitalize } from '../lib/format'
import { Button, ErrorNotice, Message, Notice, TextField } from '../ui'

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

export function Login({ expired, state, onDone }: { expired: boolean; state: LoginState; onDone: () => void }) {
  const { error: refusal, waiting } = state
  const [user, setUser] = useState('')
  const [password, setPassword] = useState('')
  const login = useAction(async () => {
    const session = await api('POST /session', { body: { user: user.trim(), password } })
    secret.set(session.secret ?? '')
    if ((await api('GET /session/state')).login_required) {
      throw new Error('the browser did not keep the session cookie: allow cookies for this site, and use HTTPS behind a proxy')
    }
    onDone()
  })
  if (refusal?.status === 403) {
    // The node would refuse a password, but only after it has crossed the network unencrypted.
    return (
      <Gate title="This connection accepts no login">
        <ErrorNotice error={new ApiError(refusal)} />
        {location.protocol === 'http:' && (
          <>
            <a class="button primary" href={location.href.replace('http:', 'https:')}>
              Continue with HTTPS
            </a>
            <p class="hint">Your browser warns about the cluster's certificate until you add an exception.</p>
          </>
        )}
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
    </Gate>
  )
}
