import type { Bytes, TransformPreview } from '../../api/schema'
import { capitalize, count, plural } from '../../lib/format'
import { Badge, BytesView, Empty, Notice, Table, Text } from '../../ui'
import { Findings } from '../connectors/status'
import { Glimpse } from '../kafka/RecordTable'

/** Shows why a record has failed, and its value. */
export const Failure = ({ reason, value }: { reason: string; value?: Bytes }) => (
  <div class="stack">
    <p class="breakable">
      <Text value={capitalize(reason)} />
    </p>
    {value && <BytesView label="Value" bytes={value} />}
  </div>
)

export function Preview({
  result: { read, filtered, late, anomalies, records, errors, truncated, warnings },
}: {
  result: TransformPreview
}) {
  const summary = [
    `Read ${plural(read, 'record')}`,
    plural(records.length, 'result'),
    filtered > 0 && `${count(filtered)} filtered`,
    late > 0 && `${count(late)} late`,
    anomalies > 0 && `${count(anomalies)} marked as anomalous`,
    errors.length > 0 && plural(errors.length, 'error'),
  ]
  const rows = [...errors, ...records].map((row, i) => ({ ...row, id: String(i) }))
  return (
    <>
      <p role="status">{summary.filter(Boolean).join(' · ')}</p>
      {truncated && <Notice tone="warn">The preview has stopped at a limit, so it is incomplete.</Notice>}
      <Findings findings={warnings.map(({ text }) => ({ bad: false, text }))} acknowledge={false} />
      <Table
        label="Preview"
        rows={rows}
        rowKey={(r) => r.id}
        pageSize={5}
        empty={<Empty title={read === 0 ? 'The input topic is empty' : 'No record passes the steps'} />}
        detail={(r) => (r.reason ? <Failure reason={r.reason} value={r.value} /> : <BytesView label="Value" bytes={r.value} />)}
        columns={[
          {
            title: 'Key',
            wide: true,
            cell: (r) => (
              <span class="kafka-key">
                <Glimpse of={r.key} />
              </span>
            ),
          },
          {
            title: 'Result',
            grow: true,
            cell: (r) => (
              <>
                {r.reason && <Badge tone="bad">Error</Badge>}
                {r.topic && (
                  <Badge tone="info">
                    <Text value={r.topic} />
                  </Badge>
                )}{' '}
                {r.reason ? <Text value={capitalize(r.reason)} /> : <Glimpse of={r.value} />}
              </>
            ),
          },
        ]}
      />
    </>
  )
}
