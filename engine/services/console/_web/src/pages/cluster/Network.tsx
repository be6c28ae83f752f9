import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import { useQuery } from '../../api/hooks'
import type { ApplianceInterface, ApplianceNetwork } from '../../api/schema'
import { Button, Card, Checkbox, confirm, Load, Notice, Row, Select, TextField } from '../../ui'
import { consoleAfter, isAt, isIPv4 } from './addresses'

const split = (text: string) => text.split(/[\s,;]+/).filter(Boolean)
const join = (list: string[] = []) => list.join(', ')

const fieldsOf = (i?: ApplianceInterface) => ({
  dhcp: i?.dhcp ?? true,
  addresses: join(i?.addresses),
  gateways: join(i?.gateways),
  nameServers: join(i?.name_servers),
})

type Fields = ReturnType<typeof fieldsOf>

export function Network() {
  const query = useQuery('GET /appliance/network', {}, 5000)
  // The form starts afresh once the node runs with other settings.
  const key = JSON.stringify([query.data?.time_servers, query.data?.interfaces?.map(fieldsOf)])
  return query.data ? <NetworkForm key={key} network={query.data} /> : <Load query={query}>{() => null}</Load>
}

function NetworkForm({ network }: { network: ApplianceNetwork }) {
  const interfaces = network.interfaces ?? []
  const [chosen, setChosen] = useState(interfaces.find((i) => isAt(location.href, i.current_addresses)) ?? interfaces[0])
  const [fields, setFields] = useState(fieldsOf(chosen))
  const [timeServers, setTimeServers] = useState(join(network.time_servers))
  const [applied, setApplied] = useState<{ url?: string }>()
  const edited = JSON.stringify(fields) !== JSON.stringify(fieldsOf(chosen))
  function choose(name: string) {
    const next = interfaces.find((i) => i.name === name)
    setChosen(next)
    setFields(fieldsOf(next))
  }
  function apply() {
    const { dhcp, addresses, gateways, nameServers } = fields
    const after = {
      name: chosen?.name ?? '',
      dhcp,
      addresses: split(addresses),
      gateways: split(gateways),
      name_servers: split(nameServers),
    }
    if (edited && !dhcp && after.addresses.length === 0) throw new Error('enter a static address, or use DHCP')
    const url = consoleAfter(location.href, chosen ?? after, after)
    const body = { time_servers: split(timeServers), interfaces: edited ? [after] : [] }
    return confirm({
      title: 'Apply these network settings?',
      body: <NextStep url={url} />,
      action: 'Apply and restart',
      run: () => api('PUT /appliance/network', { body }).then(() => setApplied({ url })),
    })
  }
  return (
    <>
      {applied && (
        <Notice title="Confirm the new settings">
          <NextStep url={applied.url} linked />
        </Notice>
      )}
      <Card>
        {chosen && (
          <>
            <Select
              label="Interface"
              value={chosen.name}
              onChange={choose}
              hint={`Addresses in use: ${join(chosen.current_addresses) || 'none'}`}
              options={interfaces.map((i) => [i.name, i.mac ? `${i.name} (${i.mac})` : i.name] as const)}
            />
            <Addressing of={chosen} fields={fields} onChange={setFields} />
          </>
        )}
        <TextField
          label="Time servers"
          mono
          hint="NTP servers, separated by commas. The default is those from DHCP, or else a public one."
          value={timeServers}
          onInput={setTimeServers}
        />
        <div class="inline">
          <Button kind="primary" disabled={!edited && timeServers === join(network.time_servers)} onClick={async () => apply()}>
            Apply
          </Button>
          <span class="hint">cairn.toml keeps its other settings, but loses its comments.</span>
        </div>
      </Card>
    </>
  )
}

function Addressing({ of, fields, onChange }: { of: ApplianceInterface; fields: Fields; onChange: (fields: Fields) => void }) {
  const bind = (key: Exclude<keyof Fields, 'dhcp'>) => ({
    mono: true,
    value: fields[key],
    onInput: (value: string) => onChange({ ...fields, [key]: value }),
  })
  // Static IPv4 settings start from the values in use. DHCP does not affect IPv6.
  function setDHCP(dhcp: boolean) {
    const usable = (address: string) => !dhcp && isIPv4(address) && !address.startsWith('169.254.')
    const next = (typed: string, current: string[] = []) => {
      if (!dhcp && split(typed).some(isIPv4)) return typed
      return join([...current.filter(usable), ...split(typed).filter((a) => !isIPv4(a))])
    }
    onChange({
      dhcp,
      addresses: next(fields.addresses, of.current_addresses),
      gateways: next(fields.gateways, of.current_gateways),
      nameServers: next(fields.nameServers, of.current_name_servers),
    })
  }
  return (
    <>
      <Checkbox label="Use DHCP" checked={fields.dhcp} onChange={setDHCP} />
      <Row>
        <TextField label="Static address" hint="With its prefix length, such as 192.168.1.20/24." {...bind('addresses')} />
        <TextField label="Gateway" hint="Such as 192.168.1.1." {...bind('gateways')} />
        <TextField label="Name servers" hint="Up to three, separated by commas." {...bind('nameServers')} />
      </Row>
    </>
  )
}

function NextStep({ url, linked }: { url?: string; linked?: boolean }) {
  const address = linked ? <a href={url}>{url}</a> : <b>{url}</b>
  return (
    <p class="wrap">
      The node restarts. Open the console at {url ? address : "the address that the machine's screen or your DHCP server shows"}, log in,
      and choose Keep settings within 5 minutes. Otherwise the machine goes back to the old settings.
    </p>
  )
}
