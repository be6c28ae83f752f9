import type { Route } from '../../lib/router'

export const kafkaRoutes: Route[] = []
