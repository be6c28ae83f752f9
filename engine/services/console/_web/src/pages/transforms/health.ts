import type { Transform } from '../../api/schema'

/**
 * Reports whether a running transform does not do its work. The node's finding about the share of dead
 * letters needs several records and ends with a restart, so the totals count too.
 */
export function needsAttention({ state, findings, progress }: Pick<Transform, 'state' | 'findings' | 'progress'>): boolean {
  const allFail = !!progress && progress.errors !== '0' && progress.written === '0' && progress.filtered === '0'
  return state !== 'FAILED' && findings.some((f) => f.bad || (allFail && f.effect === 'dead-lettered'))
}
