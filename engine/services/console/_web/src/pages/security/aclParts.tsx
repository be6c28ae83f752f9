// What the pages for Kafka's and MQTT's ACLs share.

import { words } from '../../lib/format'
import { href } from '../../lib/router'
import { Badge, Checkbox, type Column, confirm, Select, Tabs, toast } from '../../ui'

export type Permission = 'allow' | 'deny'

const tabs = [
  { id: 'kafka', label: 'Kafka ACLs', href: href(['acls']) },
  { id: 'mqtt', label: 'MQTT ACLs', href: href(['acls', 'mqtt']) },
]

export const AclTabs = ({ current }: { current: 'kafka' | 'mqtt' }) => <Tabs label="Protocol" current={current} tabs={tabs} />

export const ruleColumn: Column<{ permission?: Permission; operation: string }> = {
  title: 'Rule',
  sort: (a) => `${a.permission} ${a.operation}`,
  cell: (a) => <Badge tone={a.permission === 'deny' ? 'bad' : 'ok'}>{words(`${a.permission} ${a.operation}`)}</Badge>,
}

export const confirmDeletion = (description: string, remove: () => Promise<unknown>) =>
  confirm({
    title: 'Delete this ACL?',
    body: `${description}. Connected clients are affected at once.`,
    action: 'Delete ACL',
    run: () => remove().then(() => toast('Deleted the ACL')),
  })

export function PermissionSelect(props: { value: Permission; onChange: (value: Permission) => void }) {
  return <Select label="Permission" {...props} options={(['allow', 'deny'] as const).map((p) => [p, words(p)] as const)} />
}

export function Operations<T extends string>({
  offered,
  chosen,
  onChange,
}: {
  offered: T[]
  chosen: T[]
  onChange: (chosen: T[]) => void
}) {
  return (
    <fieldset>
      <legend>Operations</legend>
      <div class="choices">
        {offered.map((o) => (
          <Checkbox
            key={o}
            label={words(o)}
            checked={chosen.includes(o)}
            onChange={(on) => onChange(on ? [...chosen, o] : chosen.filter((other) => other !== o))}
          />
        ))}
      </div>
    </fieldset>
  )
}

/** Parses the name of a Kafka resource, in which a final * marks a prefix. */
export const resourceOf = (name: string) =>
  /.\*$/.test(name) ? { resource_name: name.slice(0, -1), pattern: 'prefixed' as const } : { resource_name: name }
