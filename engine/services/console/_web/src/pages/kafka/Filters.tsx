import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { FilterFailures } from '../../api/schema'
import { capitalize, plural } from '../../lib/format'
import { href, place } from '../../lib/router'
import { useStore } from '../../lib/store'
import { Button, Message, Notice, Text } from '../../ui'
import type { FilterReport } from './reading'

/** Holds a tab's controls. A phone shows them on request, and else only how many of the URL's `params` are set. */
export function Filters({ params, children }: { params: string[]; children: ComponentChildren }) {
  const [open, setOpen] = useState(false)
  const { query } = useStore(place)
  const active = params.filter((name) => query.get(name)).length
  return (
    <div class={open ? 'kafka-controls open' : 'kafka-controls'}>
      <Button icon={open ? 'up' : 'down'} expanded={open} onClick={() => setOpen(!open)}>
        {active > 0 ? `Filters (${active})` : 'Filters'}
      </Button>
      {children}
    </div>
  )
}

type ChipsProps = { legend: string; names: string[]; chosen: string[]; label?: (name: string) => string; onChoose: (name: string) => void }

/** A row of toggles for fields. */
export function Chips({ legend, names, chosen, label = String, onChoose }: ChipsProps) {
  if (names.length === 0) return null
  return (
    <fieldset class="kafka-chips">
      <legend>{legend}</legend>
      {names.map((name) => (
        <button key={name} type="button" aria-pressed={chosen.includes(name)} onClick={() => onChoose(name)}>
          <Text value={label(name)} />
        </button>
      ))}
    </fieldset>
  )
}

/** Says what is probably wrong with the jq filter. */
export function FilterNotices({ topic, report: { jq_failures, jq_warnings } }: { topic: string; report: FilterReport }) {
  const missing = jq_warnings?.missing_fields ?? []
  return (
    <>
      {missing.length > 0 && (
        <Notice tone="warn" title={`The jq filter reads ${plural(missing.length, 'field')} that it has not found`}>
          <Text value={missing.join(', ')} /> {missing.length === 1 ? 'is' : 'are'} missing or null in every record searched. Check the
          spelling and case.
        </Notice>
      )}
      {[jq_warnings?.comparisons ?? [], jq_warnings?.conversion ?? []].flat().map((text) => (
        <Notice key={text} tone="warn">
          <Message text={capitalize(text)} />
        </Notice>
      ))}
      <FilterFailed topic={topic} failures={jq_failures} />
    </>
  )
}

/** Says on how many records the jq filter has failed, and why. */
function FilterFailed({ topic, failures: f }: { topic: string; failures?: FilterFailures }) {
  if (!f) return null
  return (
    <Notice tone="warn" title={`The jq filter has failed on ${plural(f.count, 'record')}, which it leaves out`}>
      <a href={href(['topics', topic, 'records'], { start: 'offset', partition: f.partition, offset: f.offset })}>
        Partition {f.partition}, offset {f.offset}
      </a>
      : <Text value={f.reason} />
    </Notice>
  )
}
