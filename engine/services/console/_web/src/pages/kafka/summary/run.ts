// Reads the stream of a summary. A result counts only once its report has arrived.

import { useEffect, useState } from 'preact/hooks'
import { save, stream } from '../../../api/client'
import type { SummaryEvent } from '../../../api/schema'
import { type Question, toRequest } from './query'

/** The page holds at most this many rows. A download has all. */
export const rowsMax = 100_000

export type Row = (string | null)[]
export type Progress = NonNullable<SummaryEvent['progress']>
type Report = NonNullable<SummaryEvent['report']>
export type Result = { columns: NonNullable<SummaryEvent['columns']>; rows: Row[]; report: Report }

/** What a task needs in order to report its progress, and to be cancelled. */
type Control = { signal: AbortSignal; onProgress: (progress: Progress) => void }

type Format = { format?: 'csv'; decimal?: 'comma' }

async function read(topic: string, q: Question, format: Format, { signal, onProgress }: Control, onEvent: (e: SummaryEvent) => void) {
  let report: Report | undefined
  await stream('GET /topics/{topic}/summary/stream', { path: { topic }, query: { ...toRequest(q), ...format }, signal }, (event) => {
    if (event.progress) onProgress(event.progress)
    report ??= event.report
    onEvent(event)
  })
  if (!report) throw new Error('the connection ended before the summary was complete')
  return report
}

export async function readTable(topic: string, q: Question, control: Control): Promise<Result> {
  let columns: Result['columns'] = []
  const rows: Row[] = []
  const report = await read(topic, q, {}, control, (event) => {
    columns = event.columns ?? columns
    for (const row of event.rows?.slice(0, rowsMax - rows.length) ?? []) rows.push(row)
  })
  return { columns, rows, report }
}

/** Saves the CSV text that the node writes, once all of it has arrived. */
export async function saveCSV(topic: string, q: Question, decimalComma: boolean, control: Control): Promise<Report> {
  const pieces: Blob[] = []
  const format: Format = { format: 'csv', decimal: decimalComma ? 'comma' : undefined }
  const report = await read(topic, q, format, control, (event) => event.text && pieces.push(new Blob([event.text])))
  save(new Blob(pieces), `${topic}-summary.csv`)
  return report
}

export type Task<T> = { state: 'idle' | 'running' | 'cancelled' | 'failed' | 'done'; progress?: Progress; result?: T; error?: unknown }

/** Runs a task after each start. Cancelling it, or leaving the page, closes its connection, which stops the node's work. */
export function useTask<T>(run: (control: Control) => Promise<T>, startAtOnce: boolean) {
  const [task, setTask] = useState<Task<T>>({ state: startAtOnce ? 'running' : 'idle' })
  const running = task.state === 'running'
  useEffect(() => {
    if (!running) return
    const abort = new AbortController()
    const update = (next: Task<T>) => abort.signal.aborted || setTask((old) => (old.state === 'running' ? next : old))
    run({ signal: abort.signal, onProgress: (progress) => update({ state: 'running', progress }) }).then(
      (result) => update({ state: 'done', result }),
      (error) => update({ state: 'failed', error }),
    )
    return () => abort.abort()
  }, [running])
  return { ...task, start: () => setTask({ state: 'running' }), cancel: () => setTask({ state: 'cancelled' }) }
}
