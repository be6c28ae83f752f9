// Describes what the cluster's ports require of clients.

import type { ListenerSecurity, SecurityPolicy, SecurityStatus } from '../../api/schema'

const services: Record<string, string> = {
  kafka: 'Kafka',
  zookeeper: 'ZooKeeper',
  http: 'HTTP',
  mqtt: 'MQTT',
  'schema-registry': 'the schema registry',
}

export const serviceName = (service: string) => (Object.hasOwn(services, service) ? services[service] : undefined) ?? service

export const portName = (l: ListenerSecurity) => [serviceName(l.service), l.name].filter(Boolean).join(' ')

/** Returns the addresses of a node's MQTT server and schema registry, if it has them. */
export function serviceListeners(listeners: ListenerSecurity[]): [string, string][] {
  const addresses = (is: (l: ListenerSecurity) => boolean) =>
    listeners
      .filter(is)
      .map((l) => l.address)
      .join(', ')
  const all: [string, string][] = [
    ['MQTT', addresses((l) => l.service === 'mqtt')],
    ['Schema registry', addresses((l) => l.name === 'schema-registry')],
  ]
  return all.filter(([, list]) => list !== '')
}

export const onNetwork = (l: ListenerSecurity) => !/^(127\.[\d.]+|\[::1\]|localhost):\d+$/.test(l.address)

export const listOf = (names: string[]) => new Intl.ListFormat('en-GB').format(names)

/** Reports whether any client needs ACLs. */
export const enforcesAcls = ({ nodes }: SecurityStatus) =>
  nodes.flatMap((n) => [n, ...n.listeners]).some(({ acls }) => (acls ?? 'off') !== 'off')

/** Returns a sentence for each requirement that the inherited access lifts. The policy overrides that access. */
export function inheritedLines({ inherited, policy }: SecurityStatus): string[] {
  if (!inherited) return []
  const requirements = [
    { lacks: 'a login', protocols: inherited.without_login, mode: policy?.authentication },
    { lacks: 'TLS', protocols: inherited.without_tls, mode: policy?.tls },
    { lacks: 'ACLs', protocols: inherited.without_acls, mode: policy?.acls },
  ]
  return requirements
    .filter(({ protocols, mode }) => protocols.length > 0 && mode !== 'required')
    .map(({ lacks, protocols }) => `Other machines can use ${listOf(protocols.map(serviceName))} without ${lacks}.`)
}

/** Returns the services that other machines can use without a login. */
export function openServices({ nodes }: SecurityStatus): string[] {
  const open = nodes
    .flatMap((n) => n.listeners.filter(onNetwork))
    .filter((l) => l.authentication === 'off' || l.authentication === 'transition')
  return [...new Set(open.map((l) => serviceName(l.service)))]
}

/** Sums up a policy. One with some requirements turned off still counts as required. */
export function stageOf(policy?: SecurityPolicy): SecurityPolicy['tls'] {
  const modes = [policy?.authentication, policy?.tls, policy?.acls]
  return modes.includes('transition') ? 'transition' : modes.includes('required') ? 'required' : 'off'
}
