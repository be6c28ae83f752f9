import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { api, secret } from '../api/client'
import { useAction } from '../api/hooks'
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

export function Login({ expired, onDone }: { expired: boolean; onDone: () => void }) {
  const [user, setUser] = useState('')
  const [password, setPassword] = useState('')
  const login = useAction(async () => {
    const session: object = await api('POST /session', { body: { user: user.trim(), password } })
    secret.set('secret' in session ? String(session.secret) : '')
    onDone()
  })
  if (!isSecureContext) {
    // The node would refuse the password, but only after it has crossed the network.
    return (
      <Gate title="Log in to cairn">
        <p>This connection is not encrypted. The node accepts passwords from other machines only over HTTPS, on the same port.</p>
        <a class="button primary" href={location.href.replace(/^http:/, 'https:')}>
          Continue with HTTPS
        </a>
        <p class="hint">Your browser shows a warning until it trusts the cluster's CA.</p>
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
