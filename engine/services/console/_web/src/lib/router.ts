// Routes live in the URL's fragment, so that deep links need no help from the node or a reverse proxy.
import type { ComponentType } from 'preact'
import type { IconName } from '../ui/Icon'
import type { Caller } from './session'
import { Store, useStore } from './store'

export interface PageProps {
  params: Record<string, string>
}

export interface Route {
  /** Segments are literal, or :name, or :name? if they are optional. */
  path: string
  page: ComponentType<PageProps>
  nav?: { group: string; label: string; icon: IconName; shown?: (caller: Caller) => boolean }
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    return segment // a typed URL may have a bare percent sign
  }
}

function parse() {
  const [path = '', ...query] = location.hash.slice(1).split('?')
  return { segments: path.split('/').filter(Boolean).map(decode), query: new URLSearchParams(query.join('?')) }
}

export const place = new Store(parse())
addEventListener('hashchange', () => place.set(parse()))

export function href(segments: (string | number)[], query: Record<string, string | number | undefined> = {}): string {
  const pairs = Object.entries(query).flatMap(([name, value]) => (value === undefined || value === '' ? [] : [[name, String(value)]]))
  const search = new URLSearchParams(pairs).toString().replaceAll('%2F', '/')
  return `#/${segments.map(encodeURIComponent).join('/')}${search && `?${search}`}`
}

export function navigate(to: string) {
  location.hash = to
}

/** Changes query parameters without a new history entry. The empty string removes one. */
export function setParams(changes: Record<string, string>) {
  const { segments, query } = parse()
  history.replaceState(null, '', href(segments, { ...Object.fromEntries(query), ...changes }))
  place.set(parse())
}

export function useParam(name: string, fallback = ''): [string, (value: string) => void] {
  return [useStore(place).query.get(name) ?? fallback, (value) => setParams({ [name]: value === fallback ? '' : value })]
}

export function match(route: Route, segments: string[]): Record<string, string> | undefined {
  const pattern = route.path.split('/').filter(Boolean)
  const params: Record<string, string> = {}
  const matches = pattern.every((part, i) => {
    const segment = segments[i]
    if (!part.startsWith(':')) return part === segment
    if (segment !== undefined) params[part.replace(/[:?]/g, '')] = segment
    return segment !== undefined || part.endsWith('?')
  })
  return matches && segments.length <= pattern.length ? params : undefined
}
