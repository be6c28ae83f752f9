import { useState } from 'preact/hooks'
import { browserZone } from '../../../lib/format'
import { Button, Card, Select, TextField, toast } from '../../../ui'
import { Chips } from '../Filters'
import { fieldName, wholeValue } from '../fields'
import type { Offers } from '../offers'
import { PartitionSelect } from '../parts'
import { Period } from './Period'
import { fieldsMax, groupsMax, type Question } from './query'

const intervals: [string, string][] = [
  ['', 'Whole period'],
  ['1m', 'Minute'],
  ['15m', '15 minutes'],
  ['1h', 'Hour'],
  ['8h', 'Shift of 8 hours'],
  ['12h', 'Shift of 12 hours'],
  ['1d', 'Day'],
  ['1w', 'Week'],
  ['1mo', 'Month'],
]

const zones = [...new Set(['UTC', browserZone, ...Intl.supportedValuesOf('timeZone')])].map((zone): [string, string] => [zone, zone])

/** Adds a value of the address that the options lack. */
const including = (options: [string, string][], value: string): [string, string][] =>
  options.some(([known]) => known === value) ? options : [...options, [value, value]]

const groupName = (group: string) => (group === 'key' ? 'Key' : group.replace(/^field:/, '').replace(/^header:/, 'Header '))

const union = (...lists: string[][]) => [...new Set(lists.flat())].filter(Boolean)

function toggled(list: string[], name: string, max: number, things: string): string[] {
  if (list.includes(name)) return list.filter((other) => other !== name)
  if (list.length < max) return [...list, name]
  toast(`A summary has at most ${max} ${things}`)
  return list
}

/** Completes a question that has not been asked yet with what the records suggest. */
function suggest(q: Question, offers: Offers): Question {
  if (q.fields.length > 0) return { ...q, 'time-zone': q['time-zone'] || 'UTC' }
  return {
    ...q,
    fields: union([offers.measurement ?? '']),
    groups: q.groups.length > 0 ? q.groups : union([offers.group ?? '']),
    'time-zone': q['time-zone'] || browserZone,
    'time-field': q['time-field'] || (offers.windowStart ?? ''),
  }
}

type Props = { asked: Question; offers: Offers; partitions: number; onAsk: (question: Question) => void }

export function QuestionForm({ asked, offers, partitions, onAsk }: Props) {
  const [initial] = useState(() => suggest(asked, offers))
  const [q, setQuestion] = useState(initial)
  const [otherField, setOtherField] = useState('')
  const [otherGroup, setOtherGroup] = useState('')
  const change = (changes: Partial<Question>) => setQuestion((old) => ({ ...old, ...changes }))
  const text = (name: 'day-start' | 'time-field' | 'jq' | 'key') => ({
    value: q[name],
    onInput: (value: string) => change({ [name]: value }),
  })
  // A plain number has no other fields.
  const paths = q.fields.filter((field) => field !== wholeValue)
  const toggleField = (field: string) => change({ fields: field === wholeValue ? [field] : toggled(paths, field, fieldsMax, 'fields') })
  const complete: Question = {
    ...q,
    fields: otherField.trim() ? union(paths, [otherField.trim()]) : q.fields,
    groups: union(q.groups, [otherGroup.trim() && `field:${otherGroup.trim()}`]),
    'day-start': q.every && q['day-start'],
    jq: q.jq.trim(),
  }
  const advanced = !!(initial.jq || initial.key || initial.partition || initial['time-field']) || initial.fields.length === 0
  const hint =
    complete.fields.length === 0
      ? 'Choose a field that holds numbers.'
      : asked.fields.length > 0 && JSON.stringify(complete) !== JSON.stringify(initial) && 'The result below is for the previous choices.'
  function submit(event: Event) {
    event.preventDefault()
    onAsk(complete)
  }
  return (
    <Card>
      <form class="stack" aria-label="Summary" onSubmit={submit}>
        <Chips legend="Fields" names={union(offers.numbers, initial.fields)} chosen={q.fields} label={fieldName} onChoose={toggleField} />
        <Chips
          legend="Group by"
          names={union(offers.groups, initial.groups)}
          chosen={q.groups}
          label={groupName}
          onChoose={(group) => change({ groups: toggled(q.groups, group, groupsMax, 'groupings') })}
        />
        <div class="kafka-filters kafka-question">
          <Period from={q.from} to={q.to} zone={q['time-zone']} onChange={change} />
          <Select label="A row for each" value={q.every} options={including(intervals, q.every)} onChange={(every) => change({ every })} />
          {q.every && <TextField label="Days start at" type="time" {...text('day-start')} value={q['day-start'] || '00:00'} />}
          <Select
            label="Time zone"
            value={q['time-zone']}
            options={including(zones, q['time-zone'])}
            onChange={(zone) => change({ 'time-zone': zone })}
          />
        </div>
        <details class="kafka-more" open={advanced}>
          <summary>More options</summary>
          <div class="kafka-filters kafka-question">
            <TextField label="Another field" placeholder="sensors.0.temperature" value={otherField} onInput={setOtherField} />
            <TextField label="Group by another field" placeholder="machine.id" value={otherGroup} onInput={setOtherGroup} />
            <TextField label="Time field" placeholder="The timestamp" suggestions={offers.times} {...text('time-field')} />
            <TextField label="Only this key" placeholder="Any, or plant/+/temp" {...text('key')} />
            <PartitionSelect partitions={partitions} value={q.partition} onChange={(partition) => change({ partition })} />
            <div class="kafka-grow">
              <TextField label="jq filter" mono placeholder='.state == "running"' {...text('jq')} />
            </div>
          </div>
        </details>
        <div class="inline">
          <Button type="submit" kind="primary" disabled={complete.fields.length === 0}>
            Summarize
          </Button>
          <span class="muted">{hint}</span>
        </div>
      </form>
    </Card>
  )
}
