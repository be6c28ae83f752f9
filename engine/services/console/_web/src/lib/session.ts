import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { Session } from '../api/schema'

/** The caller, and which of the routes that are authorized by role will accept it. */
export type Caller = Session & { admin: boolean; viewer: boolean }

export function callerOf(session: Session): Caller {
  const open = session.method === 'anonymous' // the owner has created no user
  return { ...session, admin: session.role === 'admin' || !!session.operator, viewer: open || session.role !== undefined }
}

export const SessionContext = createContext<Caller | undefined>(undefined)

export const useSession = () => useContext(SessionContext) as Caller
