import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { api, download } from '../../api/client'
import { visible } from '../../lib/text'
import { Checkbox, FormDialog, Select } from '../../ui'
import { wholeValue } from './fields'
import { type Filter, useFields } from './sample'

type Props = { topic: string; query: Filter; notice: ComponentChildren; onClose: () => void }

export function Export({ topic, query, notice, onClose }: Props) {
  const [format, setFormat] = useState<'jsonl' | 'csv'>('jsonl')
  const [columns, setColumns] = useState(true)
  // The route separates fields by commas.
  const fields = (useFields(topic, query, false).data ?? []).filter((f) => f !== wholeValue && !f.includes(','))
  const split = format === 'csv' && fields.length > 0
  const submit = async () => {
    // The page cannot read the error of a download, so a short read finds a missing right or leader, or a wrong filter, first.
    await api('GET /topics/{topic}/records', {
      path: { topic },
      query: { partition: query.partition, jq: query.jq, limit: 1, truncate: 1, scan_ms: 10 },
    })
    await download(
      'GET /topics/{topic}/export',
      { path: { topic }, query: { ...query, format, fields: split && columns ? fields : undefined } },
      `${topic}.${format}`,
    )
  }
  return (
    <FormDialog title="Export records" submit="Download" onClose={onClose} onSubmit={submit}>
      <p>
        The file has every record that the current filters select, not only this page.
        {query.jq && ' It lacks those on which the jq filter fails.'}
      </p>
      {notice}
      <Select
        label="Format"
        value={format}
        onChange={(f) => setFormat(f === 'csv' ? 'csv' : 'jsonl')}
        options={[
          ['jsonl', 'JSON Lines'],
          ['csv', 'CSV'],
        ]}
        hint={
          format === 'csv'
            ? 'For spreadsheets. Text that looks like a formula gets a leading apostrophe.'
            : 'Lossless, and never decoded. cairn produce --file imports it.'
        }
      />
      {split && (
        <Checkbox
          label="A column for each JSON field"
          checked={columns}
          onChange={setColumns}
          hint={visible(fields.join(', ')).slice(0, 200)}
        />
      )}
    </FormDialog>
  )
}
