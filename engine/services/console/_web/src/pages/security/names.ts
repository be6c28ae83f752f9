import { all } from '../../api/client'
import { useLoad } from '../../api/hooks'
import { useSession } from '../../lib/session'

/** Returns the names of all users, or undefined if the caller may not list them. */
export function useUserNames(): string[] | undefined {
  const { admin } = useSession()
  return useLoad(async (signal) => (admin ? (await all('GET /users', { signal })).map((u) => u.name) : undefined), [admin]).data
}
