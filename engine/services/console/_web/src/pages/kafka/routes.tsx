import type { Route } from '../../lib/router'
import { GroupPage } from './Group'
import { GroupsPage } from './Groups'
import { TopicPage } from './Topic'
import { TopicsPage } from './Topics'
import { TransactionPage, TransactionsPage } from './Transactions'
import './kafka.css'

export const kafkaRoutes: Route[] = [
  { path: '/topics', page: TopicsPage, nav: { group: 'Kafka', label: 'Topics', icon: 'topics' } },
  { path: '/topics/:topic/:tab?', page: TopicPage },
  { path: '/groups', page: GroupsPage, nav: { group: 'Kafka', label: 'Consumer groups', icon: 'groups' } },
  { path: '/groups/:group', page: GroupPage },
  { path: '/transactions', page: TransactionsPage, nav: { group: 'Kafka', label: 'Transactions', icon: 'transactions' } },
  { path: '/transactions/:id', page: TransactionPage },
]
