// Draws conclusions from the nodes' scrub status.

import type { DamagedFile, NodeScrub } from '../../api/schema'

/** Returns the topic of a partition's file, and '' for any other file. */
export const topicOf = (file: DamagedFile) => (file.partition ?? '').replace(/-\d+$/, '')

type Coverage = Pick<NodeScrub, 'error' | 'completed_ms' | 'skipped_partitions' | 'bytes' | 'running' | 'passes'>

/** Says what an empty list of corrupt files means. It is `complete` only if all data was verified. */
export function verdict(nodes: Coverage[]): { title: string; complete: boolean } {
  if (nodes.every((n) => !n.error && n.completed_ms && n.skipped_partitions === 0)) return { title: 'No corruption found', complete: true }
  const untouched = nodes.every((n) => !n.error && !n.completed_ms && !n.running && n.passes === 0 && n.bytes === '0')
  return { title: untouched ? 'No full scrub has run yet' : 'Not all data has been verified', complete: false }
}
