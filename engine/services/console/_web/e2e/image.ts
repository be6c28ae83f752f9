import type { ApplianceStatus } from '../src/api/schema'
import type { Tester } from './tester'

/** Makes the console take its node for a machine with the image, and returns that machine's status. */
export async function asImage(t: Tester): Promise<ApplianceStatus> {
  const status: ApplianceStatus = {
    version: '1.4.0',
    board: 'pi',
    slot: 'a',
    kept: true,
    network: 'eth0 192.168.1.10/24 (DHCP)',
    up_seconds: 93_000,
    time_ms: String(Date.now()),
    time_source: 'ntp',
    update_bytes_max: '1000',
  }
  await t.open('/nowhere')
  await t.page.route('**/api/v1/session/state', async (route) => {
    const json = await (await route.fetch()).json()
    await route.fulfill({ json: { ...json, session: { ...json.session, appliance: true } } })
  })
  await standIn(t, '/appliance', () => status)
  await standIn(t, '/cluster/update', () => ({ state: 'none' }))
  return status
}

/** Responds to a path of the API in place of the node. */
export const standIn = (t: Tester, path: string, respond: (method: string, body: unknown) => unknown) =>
  t.page.route(
    (url) => url.pathname === `/api/v1${path}`,
    (route) => {
      const json = respond(route.request().method(), route.request().postDataJSON())
      return route.fulfill(json === undefined ? { status: 204 } : { json })
    },
  )
