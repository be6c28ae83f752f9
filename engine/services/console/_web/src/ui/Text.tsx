import { useContext, useState } from 'preact/hooks'
import { type Control, controlsFor } from '../lib/controls'
import { count, dateTime } from '../lib/format'
import { SessionContext } from '../lib/session'
import { hidden, mark } from '../lib/text'
import { Button } from './Button'

/** More marks than this are plain text, so that binary data does not become a million elements. */
const styledMarksMax = 2000

function marked(text: string, multiline: boolean) {
  const kept = (c: string) => multiline && (c === '\n' || c === '\t')
  const parts = []
  let plain = ''
  for (const [i, part] of text.split(hidden).entries()) {
    if (i % 2 === 0 || kept(part)) plain += part
    else if (parts.length >= 2 * styledMarksMax) plain += mark(part)
    else {
      parts.push(plain, <span class="mark">{mark(part)}</span>)
      plain = ''
    }
  }
  return [...parts, plain]
}

/** Shows text from users. Hidden characters become marks, and its direction cannot affect its neighbors. */
export function Text({ value, multiline = false }: { value: string; multiline?: boolean }) {
  return <bdi dir="ltr">{marked(value, multiline)}</bdi>
}

/** Shows a message of the node, in which `backticks` enclose a command. On the image, links to the matching controls follow. */
export function Message({ text }: { text: string }) {
  const caller = useContext(SessionContext)
  return (
    <>
      {text.split(/`([^`]+)`/).map((part, i) => (i % 2 ? <code>{marked(part, false)}</code> : marked(part, true)))}
      {caller?.appliance && controlsFor(text).map((control) => <Directions key={control.for[0]} to={control} />)}
    </>
  )
}

function Directions({ to: { page, path, note } }: { to: Control }) {
  if (!page) return <span class="directions">{note}</span>
  return (
    <span class="directions">
      In the console: <a href={`#${page}`}>{path}</a>
      {note && ` (${note})`}
    </span>
  )
}

const charactersMax = 65_536

export function Code({ value, label, nowrap }: { value: string; label: string; nowrap?: boolean }) {
  const [whole, setWhole] = useState(false)
  const cut = !whole && value.length > charactersMax
  return (
    <div class="code">
      <pre class={nowrap ? 'unwrapped' : undefined} tabIndex={0} role="group" aria-label={label}>
        {marked(cut ? value.slice(0, charactersMax) : value, true)}
      </pre>
      {cut && (
        <div class="inline muted">
          {count(value.length - charactersMax)} more characters
          <Button small onClick={() => setWhole(true)}>
            Show all
          </Button>
        </div>
      )}
    </div>
  )
}

/** Shows a time. On a phone, a stacked one has its date on a line of its own, to fit a table. */
export function Time({ ms, millis, stacked }: { ms: string | number; millis?: boolean; stacked?: boolean }) {
  const [day, clock] = dateTime(ms, millis).split(' ')
  const date = new Date(Number(ms))
  const iso = Number.isNaN(date.getTime()) ? undefined : date.toISOString()
  return (
    <time class={stacked ? 'nowrap stacked' : 'nowrap'} dateTime={iso} title={iso}>
      <span>{day}</span> {clock}
    </time>
  )
}
