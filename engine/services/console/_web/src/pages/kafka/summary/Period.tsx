import { useState } from 'preact/hooks'
import { Select, TextField } from '../../../ui'
import { periods } from '../selection'
import { addDays, clockIn, isDay } from './query'

type Bounds = { from: string; to: string }

const kinds: [string, string][] = [...periods, ['day', 'One day'], ['days', 'Several days'], ['times', 'Between two times']]

function kindOf({ from, to }: Bounds): string {
  if (to === '' && periods.some(([value]) => value === from)) return from
  if (!isDay(from) || !isDay(to)) return 'times'
  return addDays(from, 1) === to ? 'day' : 'days'
}

/** Edits a period in the words that the node reads in the zone. Its end is exclusive, but the form shows the last day. */
export function Period({ from, to, zone, onChange }: Bounds & { zone: string; onChange: (bounds: Bounds) => void }) {
  const [kind, setKind] = useState(kindOf({ from, to }))
  function choose(next: string) {
    const today = (clockIn(zone, Date.now()) || new Date().toISOString()).slice(0, 10)
    const first = isDay(from) ? from : addDays(today, next === 'days' ? -7 : -1)
    setKind(next)
    if (next === 'day') onChange({ from: first, to: addDays(first, 1) })
    else if (next === 'days') onChange({ from: first, to: isDay(to) ? to : today })
    else if (next === 'times') onChange({ from: `${first}T00:00`, to: `${isDay(to) ? to : today}T00:00` })
    else onChange({ from: next, to: '' })
  }
  const day = { type: 'date', required: true, max: '9998-12-31' } as const
  return (
    <>
      <Select label="Period" value={kind} options={kinds} onChange={choose} />
      {kind === 'day' && <TextField {...day} label="Day" value={from} onInput={(from) => onChange({ from, to: addDays(from, 1) })} />}
      {kind === 'days' && (
        <>
          <TextField {...day} label="First day" value={from} onInput={(from) => onChange({ from, to })} />
          <TextField {...day} label="Last day" value={addDays(to, -1)} onInput={(last) => onChange({ from, to: addDays(last, 1) })} />
        </>
      )}
      {kind === 'times' && (
        <>
          <Moment label="From" value={from} zone={zone} onInput={(from) => onChange({ from, to })} />
          <Moment label="Until" value={to} zone={zone} onInput={(to) => onChange({ from, to })} />
        </>
      )}
    </>
  )
}

/** A link can hold any time that the node reads. One that a date picker cannot show is edited as text. */
function Moment({ label, value, zone, onInput }: { label: string; value: string; zone: string; onInput: (value: string) => void }) {
  const shown = (/^\d+$/.test(value) && clockIn(zone, Number(value))) || value
  const [picker] = useState(/^(\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d)?)?$/.test(shown))
  return <TextField label={label} type={picker ? 'datetime-local' : 'text'} step={1} value={shown} onInput={onInput} />
}
