import { Store, useStore } from './store'

const shown = new Store(!document.hidden)
document.addEventListener('visibilitychange', () => shown.set(!document.hidden))

/** Reports whether the tab is visible. A hidden tab gives up its streams, because a node serves only a few. */
export const useShown = () => useStore(shown)
