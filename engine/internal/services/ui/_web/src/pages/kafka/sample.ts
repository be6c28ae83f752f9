import { api } from '../../api/client'
import { useLoad } from '../../api/hooks'
import { fieldsOf } from './fields'

/** The parameters that select records by partition and contents. */
export type Filter = { partition?: (string | number)[]; key?: string }

/** Suggests fields from the newest records. */
export function useFields(topic: string, { partition, key }: Filter, numericOnly: boolean, version = 0) {
  return useLoad(
    async (signal) => {
      const query = { partition, key, order: 'newest' as const, limit: 50, truncate: 64 << 10 }
      const { items } = await api('GET /topics/{topic}/records', { path: { topic }, query, signal })
      return fieldsOf(
        items.map((r) => r.value?.text ?? ''),
        numericOnly,
      )
    },
    [topic, String(partition), key, version],
  )
}
