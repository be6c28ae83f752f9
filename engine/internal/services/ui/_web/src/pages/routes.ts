import type { Route } from '../lib/router'
import { kafkaRoutes } from './kafka/routes'

/** All pages, in the order of the navigation. */
export const routes: Route[] = [...kafkaRoutes]
