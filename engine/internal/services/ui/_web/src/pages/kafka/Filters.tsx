import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { FilterFailures } from '../../api/schema'
import { plural } from '../../lib/format'
import { href, place } from '../../lib/router'
import { useStore } from '../../lib/store'
import { Button, Notice, Text } from '../../ui'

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

/** Says on how many records the jq filter has failed, and why. */
export function FilterFailed({ topic, failures: f }: { topic: string; failures?: FilterFailures }) {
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
