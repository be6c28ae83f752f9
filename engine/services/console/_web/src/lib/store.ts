import { useLayoutEffect, useState } from 'preact/hooks'

/** A value that components can follow. */
export class Store<T> {
  private listeners = new Set<() => void>()
  constructor(public value: T) {}

  set(value: T) {
    this.value = value
    for (const listener of [...this.listeners]) listener()
  }

  subscribe(listener: () => void) {
    this.listeners.add(listener)
    return () => void this.listeners.delete(listener)
  }
}

export function useStore<T>(store: Store<T>): T {
  const [, setSeen] = useState(store.value)
  useLayoutEffect(() => {
    setSeen(() => store.value)
    return store.subscribe(() => setSeen(() => store.value))
  }, [store])
  return store.value
}

/** A value in localStorage, or in memory if the browser forbids storage. The empty string means unset. */
export function stored(key: string) {
  let fallback = ''
  return {
    get(): string {
      try {
        return localStorage.getItem(key) ?? fallback
      } catch {
        return fallback
      }
    },
    set(value: string) {
      fallback = ''
      try {
        if (value) localStorage.setItem(key, value)
        else localStorage.removeItem(key)
      } catch {
        fallback = value
      }
    },
  }
}
