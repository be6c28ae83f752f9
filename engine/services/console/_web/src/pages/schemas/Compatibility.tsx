import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import { words } from '../../lib/format'
import { FormDialog, Select, toast } from '../../ui'

const levels = new Map([
  ['BACKWARD', 'A new version must read the records of the latest one.'],
  ['BACKWARD_TRANSITIVE', 'A new version must read the records of all earlier ones.'],
  ['FORWARD', 'The latest version must read the records of a new one.'],
  ['FORWARD_TRANSITIVE', 'All earlier versions must read the records of a new one.'],
  ['FULL', "A new version and the latest one must read each other's records."],
  ['FULL_TRANSITIVE', "A new version and all earlier ones must read each other's records."],
  ['NONE', 'Any valid schema is accepted, even if it breaks consumers.'],
  ['DEFAULT', "The subject follows the registry's level."],
])

export const levelName = (level: string) => words(level.toLowerCase())

type Props = { subject?: string; current: string; onDone: () => void; onClose: () => void }

/** Changes the compatibility level of a subject, or else the registry's default. */
export function ChangeCompatibility({ subject, current, onDone, onClose }: Props) {
  const [compatibility, setCompatibility] = useState(current)
  async function save() {
    const body = { compatibility }
    await (subject ? api('PATCH /schemas/subjects/{subject}', { path: { subject }, body }) : api('PATCH /schemas', { body }))
    toast('Compatibility changed')
    onDone()
  }
  const options = [...levels.keys()].filter((level) => subject || level !== 'DEFAULT').map((level) => [level, levelName(level)] as const)
  return (
    <FormDialog title={subject ? `Compatibility of ${subject}` : 'Default compatibility'} submit="Save" onClose={onClose} onSubmit={save}>
      <Select<string> label="Level" value={compatibility} onChange={setCompatibility} options={options} hint={levels.get(compatibility)} />
    </FormDialog>
  )
}
