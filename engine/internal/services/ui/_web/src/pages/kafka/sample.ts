import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import { useLoad } from '../../api/hooks'
import { fieldsOf, isCopied } from './fields'

/** The parameters that select records by partition and contents. */
export type Filter = { partition?: (string | number)[]; key?: string; jq?: string; decode?: boolean }

/** Suggests fields from the newest records. Those that only repeat the key or the timestamp come last. */
export function useFields(topic: string, { partition, key, decode }: Filter, numericOnly: boolean, version = 0) {
  return useLoad(
    async (signal) => {
      const query = { partition, key, decode, order: 'newest' as const, limit: 50, truncate: 64 << 10 }
      const { items } = await api('GET /topics/{topic}/records', { path: { topic }, query, signal })
      const fields = fieldsOf(
        items.map((r) => r.value?.text ?? ''),
        numericOnly,
      )
      const copied = numericOnly ? fields.filter((field) => isCopied(field, items)) : []
      return [...fields.filter((field) => !copied.includes(field)), ...copied]
    },
    [topic, String(partition), key, decode, version],
  )
}

const keysMax = 200

/** Suggests the keys of the newest records, and those that the page adds. It also returns those records, truncated. */
export function useKeys(topic: string, { partition, decode }: Filter, version: number) {
  const [known, setKnown] = useState<string[]>([])
  const add = (keys: string[]) => setKnown((old) => [...new Set([...old, ...keys.filter(Boolean)])].slice(0, keysMax).sort())
  const { data: newest = [] } = useLoad(
    async (signal) => {
      const query = { partition, decode, order: 'newest' as const, limit: keysMax, truncate: 256 }
      const { items } = await api('GET /topics/{topic}/records', { path: { topic }, query, signal })
      add(items.flatMap(({ key }) => (key?.text && new Blob([key.text]).size < query.truncate - 4 ? key.text : []))) // not a cut one
      return items
    },
    [topic, String(partition), decode, version],
  )
  return { known, add, newest }
}
