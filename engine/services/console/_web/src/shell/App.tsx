import { useEffect, useState } from 'preact/hooks'
import { api, secret, unauthenticated } from '../api/client'
import { useQuery } from '../api/hooks'
import { callerOf, SessionContext } from '../lib/session'
import { useStore } from '../lib/store'
import { ErrorNotice, Toasts } from '../ui'
import { Gate, Login } from './Login'
import { NewPassword } from './NewPassword'
import { Rescue } from './Rescue'
import { Shell } from './Shell'

export function App() {
  const [waiting, setWaiting] = useState(false)
  const state = useQuery('GET /session/state', {}, waiting ? 3000 : 30_000) // a role can change
  useEffect(() => setWaiting(!!state.data?.waiting), [state.data])
  const session = state.data?.session
  const [expired, setExpired] = useState(false)
  // An anonymous visitor has asked for the login form.
  const [loggingIn, setLoggingIn] = useState(false)
  // A logout closes the page at once, or its polls would use the ended session until the next state arrives.
  const [beforeLogout, setBeforeLogout] = useState<typeof state.data>()
  const refusals = useStore(unauthenticated)
  useEffect(() => void (refusals > 0 && state.reload()), [refusals])
  useEffect(() => void (session?.user && setExpired(true)), [session?.user])
  useEffect(() => setLoggingIn(false), [session?.method])
  useEffect(() => {
    addEventListener('storage', state.reload) // a login or logout in another tab
    return () => removeEventListener('storage', state.reload)
  }, [])

  async function logOut() {
    setBeforeLogout(state.data)
    try {
      await api('DELETE /session')
    } catch (error) {
      setBeforeLogout(undefined)
      throw error
    }
    secret.set('')
    setExpired(false)
    state.reload()
  }

  return (
    <>
      {session && state.data === beforeLogout ? (
        <Gate title="Logging out">{state.error !== undefined && <ErrorNotice error={state.error} retry={state.reload} />}</Gate>
      ) : session && !loggingIn ? (
        <SessionContext.Provider value={callerOf(session)}>
          {state.data?.waiting ? (
            <Rescue waiting={state.data.waiting} silent={state.error !== undefined} onLogOut={logOut} />
          ) : session.rescue ? (
            <NewPassword onDone={state.reload} onLogOut={logOut} />
          ) : (
            <Shell key={session.user} onLogIn={() => setLoggingIn(true)} onLogOut={logOut} />
          )}
        </SessionContext.Provider>
      ) : state.data ? (
        <Login expired={expired && !session} state={state.data} onDone={state.reload} onCancel={() => setLoggingIn(false)} />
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
