import type { Route } from '../lib/router'
import { Appliance } from './cluster/Appliance'
import { BrokerSettings } from './cluster/BrokerSettings'
import { Node } from './cluster/Node'
import { Nodes } from './cluster/Nodes'
import { Overview } from './cluster/Overview'
import { Recovery } from './cluster/Recovery'
import { Scrub } from './cluster/Scrub'
import { Connector } from './connectors/Connector'
import { Connectors } from './connectors/Connectors'
import { Sites } from './fleet/Sites'
import { kafkaRoutes } from './kafka/routes'
import { Mqtt } from './mqtt/Mqtt'
import { SchemaPage } from './schemas/Schema'
import { Schemas } from './schemas/Schemas'
import { Subject } from './schemas/Subject'
import { Acls } from './security/Acls'
import { Clients } from './security/Clients'
import { MqttAcls } from './security/MqttAcls'
import { Policy } from './security/Policy'
import { Quotas } from './security/Quotas'
import { Users } from './security/Users'
import { Notifications } from './site/Notifications'
import { SiteFile } from './site/SiteFile'
import { Transform } from './transforms/Transform'
import { Transforms } from './transforms/Transforms'
import { Znodes } from './znodes/Znodes'

/** All pages, in the order of the navigation. */
export const routes: Route[] = [
  { path: '/', page: Overview, nav: { group: 'Cluster', label: 'Overview', icon: 'overview' } },
  { path: '/nodes', page: Nodes, nav: { group: 'Cluster', label: 'Nodes', icon: 'nodes', shown: (caller) => caller.viewer } },
  { path: '/nodes/:node/:tab?', page: Node },
  { path: '/recovery', page: Recovery },
  { path: '/scrub', page: Scrub, nav: { group: 'Cluster', label: 'Scrub', icon: 'ok', shown: (caller) => caller.viewer } },
  {
    path: '/machine/:tab?',
    page: Appliance,
    nav: { group: 'Cluster', label: 'This machine', icon: 'chip', shown: (caller) => caller.viewer && !!caller.appliance },
  },
  { path: '/sites', page: Sites, nav: { group: 'Cluster', label: 'Sites', icon: 'sites', shown: (caller) => caller.viewer } },
  {
    path: '/notifications',
    page: Notifications,
    nav: { group: 'Cluster', label: 'Notifications', icon: 'bell', shown: (caller) => caller.admin },
  },
  { path: '/site-file', page: SiteFile, nav: { group: 'Cluster', label: 'Site file', icon: 'file', shown: (caller) => caller.admin } },
  ...kafkaRoutes,
  { path: '/schemas', page: Schemas, nav: { group: 'Kafka', label: 'Schemas', icon: 'schemas' } },
  { path: '/schemas/:subject', page: Subject },
  { path: '/schemas/ids/:id', page: SchemaPage },
  {
    path: '/connectors',
    page: Connectors,
    nav: { group: 'Kafka', label: 'Connectors', icon: 'connectors', shown: (caller) => caller.viewer },
  },
  { path: '/connectors/:name', page: Connector },
  { path: '/transforms', page: Transforms, nav: { group: 'Kafka', label: 'Transforms', icon: 'transforms' } },
  { path: '/transforms/:name', page: Transform },
  { path: '/settings', page: BrokerSettings, nav: { group: 'Kafka', label: 'Broker settings', icon: 'sliders' } },
  { path: '/mqtt/:tab?', page: Mqtt, nav: { group: 'Devices', label: 'MQTT', icon: 'mqtt' } },
  { path: '/znodes', page: Znodes, nav: { group: 'ZooKeeper', label: 'Znodes', icon: 'znodes' } },
  { path: '/security', page: Policy, nav: { group: 'Access', label: 'Security policy', icon: 'lock', shown: (caller) => caller.viewer } },
  { path: '/users', page: Users, nav: { group: 'Access', label: 'Users', icon: 'users', shown: (caller) => caller.admin } },
  { path: '/acls', page: Acls, nav: { group: 'Access', label: 'ACLs', icon: 'shield' } },
  { path: '/acls/mqtt', page: MqttAcls },
  { path: '/quotas', page: Quotas, nav: { group: 'Access', label: 'Quotas', icon: 'gauge' } },
  { path: '/clients', page: Clients, nav: { group: 'Access', label: 'Client settings', icon: 'code' } },
]
