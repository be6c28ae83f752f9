import { Store } from './store'

/** The cluster's site name. It is empty if none is set, and outside a session. */
export const siteName = new Store('')
