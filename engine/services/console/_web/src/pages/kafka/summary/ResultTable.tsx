import { useMemo } from 'preact/hooks'
import { capitalize } from '../../../lib/format'
import { visible } from '../../../lib/text'
import { type Column, Empty, Table, Text } from '../../../ui'
import { none } from '../parts'
import type { Result, Row } from './run'

/** A 64-bit integer keeps every digit. */
const numberKey = (text: string) => (/^-?\d{16,}$/.test(text) ? BigInt(text) : Number(text))

const roundedMean = (text: string) =>
  text.includes('.')
    ? Number(text).toLocaleString('en-US', {
        useGrouping: false,
        ...(Math.abs(Number(text)) >= 1000 ? { maximumFractionDigits: 2 } : { maximumSignificantDigits: 6 }),
      })
    : text

/** Shows a time as the node has written it, which is in the summary's zone and not the browser's. */
function ZonedTime({ text }: { text: string }) {
  const [, day, clock = '', offset] = /^(.*)T([\d:.]+)(.*)$/.exec(text) ?? []
  return (
    <time class="nowrap stacked" dateTime={text}>
      <span>{day}</span> {clock.replace(/^(.{5}):00(\.0+)?$/, '$1')} <small class="muted">{offset}</small>
    </time>
  )
}

function columnOf({ name, type }: Result['columns'][number], i: number): Omit<Column<Row>, 'title'> {
  const of =
    <T,>(f: (text: string) => T) =>
    (row: Row) => {
      const text = row[i]
      return typeof text === 'string' ? f(text) : undefined
    }
  const cell = (f: (text: string) => preact.ComponentChildren) => (row: Row) => of(f)(row) ?? none
  if (type === 'time') return { wide: name === 'end', sort: of(Date.parse), cell: cell((text) => <ZonedTime text={text} />) }
  if (type === 'number') {
    return {
      numeric: true,
      sort: of(numberKey),
      cell: cell((text) => (name === 'mean' ? <span title={text}>{roundedMean(text)}</span> : text)),
    }
  }
  return {
    sort: of(String),
    cell: cell((text) => <span class="kafka-group">{text === '' ? <span class="muted">empty</span> : <Text value={text} />}</span>),
  }
}

function columnsOf(columns: Result['columns'], oneField: boolean): Column<Row>[] {
  const field = columns.findLastIndex((c) => c.type === 'text') // the groups come before it
  const titles = new Set<string>()
  return columns.flatMap((c, i) => {
    const isGroup = c.type === 'text' && i < field && c.name !== 'key'
    let title = isGroup ? visible(c.name) : capitalize(c.name)
    while (titles.has(title)) title += ' ' // the table finds a column by its title
    titles.add(title)
    return i === field && oneField ? [] : { title, ...columnOf(c, i) }
  })
}

export function ResultTable({ result, oneField }: { result: Result; oneField: boolean }) {
  const columns = useMemo(() => columnsOf(result.columns, oneField), [result, oneField]) // so that turning a page does not sort again
  return (
    <Table
      linked
      label="Summary"
      rows={result.rows}
      rowKey={(row) => JSON.stringify(row)}
      columns={columns}
      empty={<Empty title="No values to summarize">No record in this period matches. Check the period, the zone and the filters.</Empty>}
    />
  )
}
