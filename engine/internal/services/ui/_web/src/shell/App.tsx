import { useEffect, useState } from 'preact/hooks'
import { api, secret, unauthenticated } from '../api/client'
import { useQuery } from '../api/hooks'
import { callerOf, SessionContext } from '../lib/session'
import { useStore } from '../lib/store'
import { ErrorNotice, Toasts } from '../ui'
import { Gate, Login } from './Login'
import { Shell } from './Shell'

export function App() {
  const state = useQuery('GET /session/state', {}, 30_000) // a role can change
  const session = state.data?.session
  const [expired, setExpired] = useState(false)
  const refusals = useStore(unauthenticated)
  useEffect(() => void (refusals > 0 && state.reload()), [refusals])
  useEffect(() => void (session?.user && setExpired(true)), [session?.user])
  useEffect(() => {
    addEventListener('storage', state.reload) // a login or logout in another tab
    return () => removeEventListener('storage', state.reload)
  }, [])

  async function logOut() {
    await api('DELETE /session')
    secret.set('')
    setExpired(false)
    state.reload()
  }

  return (
    <>
      {session ? (
        <SessionContext.Provider value={callerOf(session)}>
          <Shell key={session.user} onLogOut={logOut} />
        </SessionContext.Provider>
      ) : state.data ? (
        <Login expired={expired} refusal={state.data.error} onDone={state.reload} />
      ) : (
        state.error !== undefined && (
          <Gate title="The console cannot start">
            <ErrorNotice error={state.error} retry={state.reload} />
          </Gate>
        )
      )}
      <Toasts />
    </>
  )
}
