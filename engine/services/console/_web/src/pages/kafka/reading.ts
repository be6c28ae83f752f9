// The loops that read pages and follow streams, for records and for log entries. They know no
// component, and hold a bounded number of items.

import type { FilterFailures, FilterWarnings } from '../../api/schema'

export const pageItems = 50
export const tailItemsMax = 200
/** A search pauses after this many requests, of which each scans for less than a second. */
export const scanRequestsMax = 30

/** The first request of a search or a plot scans only this long, so that the page shows something at once. */
export const firstScanMs = 150

/** What a page, or an event of a tail, says about the jq filter, and about records that it lacks. */
export type FilterReport = { jq_failures?: FilterFailures; jq_warnings?: FilterWarnings; incomplete?: string }

export type Batch<T> = FilterReport & { items: T[]; next?: string; remaining: string; scanned_records: string }

export type Scan<T> = {
  items: T[]
  /** The cursor from which the scan, or the next page, continues. */
  next?: string
  scanned: number
  remaining?: number
  filter?: FilterReport
  /** `full` has a next page, and `paused` can be continued. */
  state: 'running' | 'paused' | 'full' | 'complete'
}

/** Adds up the failures of a jq filter, and keeps the first reason. */
const addFailures = (a?: FilterFailures, b?: FilterFailures) =>
  a && b ? { ...a, count: String(Number(a.count) + Number(b.count)) } : (a ?? b)

/** A field stays missing only while every response misses it. The first comparisons stand for later ones. */
function addWarnings(a?: FilterWarnings, b?: FilterWarnings): FilterWarnings | undefined {
  if (!a || !b) return a ?? b
  return {
    missing_fields: a.missing_fields?.filter((field) => b.missing_fields?.includes(field)),
    comparisons: a.comparisons ?? b.comparisons,
    conversion: a.conversion ?? b.conversion,
  }
}

export const addReports = (a?: FilterReport, b?: FilterReport): FilterReport => ({
  jq_failures: addFailures(a?.jq_failures, b?.jq_failures),
  jq_warnings: addWarnings(a?.jq_warnings, b?.jq_warnings),
  incomplete: a?.incomplete ?? b?.incomplete,
})

/** Follows cursors until a page is full, the range ends, or the scan has used its requests. */
export async function scan<T>(
  from: Scan<T>,
  read: (after: string | undefined, limit: number) => Promise<Batch<T>>,
  report: (s: Scan<T>) => void,
) {
  let s: Scan<T> = { ...from, state: 'running' }
  for (let requests = 1; s.state === 'running'; requests++) {
    const batch = await read(s.next, pageItems - s.items.length)
    const items = [...s.items, ...batch.items]
    const unfinished = requests < scanRequestsMax ? 'running' : 'paused'
    const state = !batch.next ? 'complete' : items.length >= pageItems ? 'full' : unfinished
    const filter = addReports(s.filter, batch)
    s = { items, next: batch.next, scanned: s.scanned + Number(batch.scanned_records), remaining: Number(batch.remaining), state, filter }
    report(s)
  }
}

/** Puts items, which are oldest first, before the kept ones, which are newest first. */
export function prepend<T>(kept: T[], arrived: T[]): T[] {
  return [...arrived.slice(-tailItemsMax).reverse(), ...kept].slice(0, tailItemsMax)
}

/** Reports whether a request that failed with an HTTP status can succeed later. 0 is a network error. */
export const isTemporary = (status: number) => status === 0 || status === 429 || status >= 502
