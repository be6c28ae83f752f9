// Describes what the cluster's ports require of clients.

import type { ListenerSecurity, SecurityPolicy, SecurityStatus } from '../../api/schema'

const services: Record<string, string> = { kafka: 'Kafka', zookeeper: 'ZooKeeper', http: 'HTTP', mqtt: 'MQTT' }

export const serviceName = (service: string) => (Object.hasOwn(services, service) ? services[service] : undefined) ?? service

export const portName = (l: ListenerSecurity) => [serviceName(l.service), l.name].filter(Boolean).join(' ')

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
