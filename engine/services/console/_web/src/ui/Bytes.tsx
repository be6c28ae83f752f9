import { useMemo, useRef, useState } from 'preact/hooks'
import type { Bytes } from '../api/schema'
import { decode, hexDump, prettyJSON, toBase64, toText } from '../lib/bytes'
import { plural } from '../lib/format'
import { hasCRLF, isEditable } from '../lib/text'
import { Copy, Segmented } from './Button'
import { TextArea } from './Form'
import { Code } from './Text'

type Format = 'json' | 'text' | 'hex'

export function BytesView({ bytes, label }: { bytes: Bytes | undefined; label: string }) {
  const [chosen, setChosen] = useState<Format>()
  const content = [bytes?.text, bytes?.base64]
  const data = useMemo(() => decode(bytes ?? {}), content)
  const json = useMemo(() => prettyJSON(bytes?.text ?? ''), content)
  const natural = json ? 'json' : bytes?.base64 ? 'hex' : 'text'
  const format = chosen === undefined || (chosen === 'json' && !json) ? natural : chosen
  const shown = useMemo(() => (format === 'hex' ? hexDump(data) : format === 'json' ? (json ?? '') : toText(bytes ?? {})), [data, format])
  if (data.length === 0) return <p class="muted">{bytes ? `${label} is empty.` : `${label} is null.`}</p>
  const formats: [Format, string][] = [
    ['json', 'JSON'],
    ['text', 'Text'],
    ['hex', 'Hex'],
  ]
  return (
    <div class="bytes">
      <div class="inline">
        <Segmented label={`${label} format`} value={format} onChange={setChosen} options={formats.slice(json ? 0 : 1)} />
        <span class="muted">{plural(data.length, 'byte')}</span>
        <span class="spacer" />
        <Copy text={shown} label={`Copy ${label.toLowerCase()}`} />
      </div>
      <Code value={shown} label={label} nowrap={format === 'hex'} />
    </div>
  )
}

/** Returns the form in which an editor can show the bytes without changing them. */
export function editable(value: Bytes | undefined): Bytes {
  if (value?.text !== undefined && !isEditable(value.text)) return { base64: toBase64(decode(value)) }
  return value ?? { text: '' }
}

export function BytesField({
  label,
  value,
  onChange,
  rows = 8,
}: {
  label: string
  value: Bytes
  onChange: (value: Bytes) => void
  rows?: number
}) {
  const encoding = value.base64 === undefined ? 'text' : 'base64'
  const [error, setError] = useState('')
  const crlf = useRef(false)
  if (value.text?.includes('\n')) crlf.current = hasCRLF(value.text)
  function convert(to: 'text' | 'base64') {
    setError('')
    try {
      if (to === 'base64') return onChange({ base64: toBase64(decode(value)) })
      const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(decode(value))
      if (isEditable(text)) return onChange({ text })
      setError('This data has control characters that a text editor would hide or change.')
    } catch {
      setError('This is not the base64 encoding of UTF-8 text.')
    }
  }
  return (
    <div class="bytes-field">
      <TextArea
        label={label}
        mono
        rows={rows}
        value={value.base64 ?? value.text?.replaceAll('\r\n', '\n') ?? ''}
        hint={error}
        onInput={(text) =>
          onChange(
            encoding === 'text' ? { text: crlf.current ? text.replaceAll('\n', '\r\n') : text } : { base64: text.replace(/\s/g, '') },
          )
        }
      />
      <Segmented
        label={`${label} encoding`}
        value={encoding}
        onChange={convert}
        options={[
          ['text', 'Text'],
          ['base64', 'Base64'],
        ]}
      />
    </div>
  )
}
