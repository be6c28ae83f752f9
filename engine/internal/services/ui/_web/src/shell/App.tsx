import { useEffect, useState } from 'preact/hooks'
import { api, hasStatus, secret, unauthenticated } from '../api/client'
import { useLoad } from '../api/hooks'
import { callerOf, SessionContext } from '../lib/session'
import { useStore } from '../lib/store'
import { ErrorNotice, Toasts } from '../ui'
import { Gate, Login } from './Login'
import { Shell } from './Shell'

/** Returns the caller's session, or null if the caller must log in. */
async function loadSession(signal: AbortSignal) {
  try {
    return await api('GET /session', { signal })
  } catch (error) {
    if (hasStatus(error, 401)) return null
    throw error
  }
}

export function App() {
  const session = useLoad(loadSession, [], 30_000) // a role can change
  const [expired, setExpired] = useState(false)
  const refusals = useStore(unauthenticated)
  useEffect(() => void (refusals > 0 && session.reload()), [refusals])
  useEffect(() => void (session.data?.user && setExpired(true)), [session.data?.user])
  useEffect(() => {
    addEventListener('storage', session.reload) // a login or logout in another tab
    return () => removeEventListener('storage', session.reload)
  }, [])

  async function logOut() {
    await api('DELETE /session')
    secret.set('')
    setExpired(false)
    session.reload()
  }

  return (
    <>
      {session.data ? (
        <SessionContext.Provider value={callerOf(session.data)}>
          <Shell key={session.data.user} onLogOut={logOut} />
        </SessionContext.Provider>
      ) : session.data === null ? (
        <Login expired={expired} onDone={session.reload} />
      ) : (
        session.error !== undefined && (
          <Gate title="The console cannot start">
            <ErrorNotice error={session.error} retry={session.reload} />
          </Gate>
        )
      )}
      <Toasts />
    </>
  )
}
