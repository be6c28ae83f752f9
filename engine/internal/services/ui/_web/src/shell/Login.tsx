import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { ApiError, api, secret } from '../api/client'
import { useAction } from '../api/hooks'
import type { Problem } from '../api/schema'
import { Button, ErrorNotice, Notice, TextField } from '../ui'

/** The frame of what is shown before there is a session. */
export function Gate({ title, children }: { title: string; children: ComponentChildren }) {
  useEffect(() => {
    document.title = title
    document.querySelector('input')?.focus()
  }, [title])
  return (
    <main class="gate">
      <div class="card">
        <img src="icon.svg" alt="" width="40" height="40" />
        <h1>{title}</h1>
        {children}
      </div>
    </main>
  )
}

export function Login({ expired, refusal, onDone }: { expired: boolean; refusal?: Problem; onDone: () => void }) {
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
            <p class="hint">Your browser shows a warning until it trusts the cluster's CA.</p>
          </>
        )}
      </Gate>
    )
  }
  return (
    <Gate title="Log in to cairn">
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
