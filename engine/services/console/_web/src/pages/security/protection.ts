// Describes what the cluster's ports require of clients.

import type { ListenerSecurity, SecurityPolicy, SecurityStatus } from '../../api/schema'

const services: Record<string, string> = { kafka: 'Kafka', zookeeper: 'ZooKeeper', http: 'HTTP', mqtt: 'MQTT' }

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

/** Returns the services with a port that accepts clients without a login. */
export function openServices({ nodes }: SecurityStatus): string[] {
  const open = nodes.flatMap((n) => n.listeners).filter((l) => l.authentication === 'off' || l.authentication === 'transition')
  return [...new Set(open.map((l) => serviceName(l.service)))]
}

/** Sums up a policy. One with some requirements turned off still counts as required. */
export function stageOf(policy?: SecurityPolicy): SecurityPolicy['tls'] {
  const modes = [policy?.authentication, policy?.tls, policy?.acls]
  return modes.includes('transition') ? 'transition' : modes.includes('required') ? 'required' : 'off'
}
