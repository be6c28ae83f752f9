import assert from 'node:assert/strict'
import type { SecurityChange, SecurityStatus } from '../src/api/schema'
import { test, testAlsoDegraded } from './harness'
import { createReadings } from './kafka'
import { environment } from './tester'

testAlsoDegraded('site: an admin names it, and every user sees the name as text', async (t) => {
  const name = t.unique('<b>Werk Süd</b> & Lager')
  await t.open('/')
  await t.button('Name this site').click()
  await t.field('Name').fill(name)
  await t.check('site-name')
  await t.submit('Save')
  await t.until('the title has the name', async () => (await t.page.title()) === `Overview · ${name} · cairn`)
  await t.open('/topics', { user: 'alice', node: 2 })
  await t.page.locator('header').getByText(name).waitFor()
  await t.open('/')
  await t.button('Rename site').click()
  await t.field('Name').fill('')
  await t.submit('Save')
  await t.until('the title has no name', async () => (await t.page.title()) === 'Overview · cairn')
})

test('policy: see the ports, pass a transition, enable and disable', async (t) => {
  t.allow(0, 401)
  const kafka = (modes: RegExp) =>
    t
      .row(/^Kafka/)
      .filter({ hasText: modes })
      .waitFor()
  await t.control('/spare')
  await t.open('/security', { node: 4, user: '' })
  await t.button('Enable policy').click()
  await t.see('The policy needs an admin')
  await t.link('Users').click()
  await t.button('Create user').click()
  await t.field('Name').fill('admin')
  for (const label of ['Password', 'Repeat the password']) await t.field(label).fill(environment.password)
  await t.button('Create').click()
  await t.see('Log in to cairn')
  await t.logIn('admin')

  await t.control('/kafka/legacy', { id: '<b>gauge' })
  await t.link('Security policy').click()
  await kafka(/OffOff/)
  await t.gone('without a login') // the ports are on loopback
  await t.check('policy')
  await t.button('Enable policy').click()
  await t.row('<b>gauge').getByText('Not authenticated').waitFor()
  await t.check('policy-plan')
  await t.submit('Start transition')
  await kafka(/TransitionTransition/)
  await t.button('End transition').click()
  await t.field('These clients').selectOption('force')
  await t.submit('Enable and disconnect')
  await kafka(/RequiredRequiredRequired/)
  await t.check('policy-enabled')
  await t.choose('More actions', 'Disable policy')
  await t.submit('Disable policy')
  await kafka(/OffOff/)

  await t.open('/security', { user: 'viewer' })
  await t.see('Node 3')
  assert.equal(await t.button('Enable policy').count(), 0)
})

// The test's nodes are new and listen on loopback, so the browser gets an upgraded cluster from a stand-in.
test('policy: confirm and end the access from before an upgrade', async (t) => {
  const inherited = { without_login: ['kafka'], without_tls: ['kafka', 'mqtt'], without_acls: ['kafka'], confirmed: false }
  const listeners = [{ service: 'kafka', address: ':9092', authentication: 'off', tls: 'off', acls: 'off' }]
  const status: SecurityStatus = { inherited, findings: [], nodes: [{ id: 1, state: 'online', listeners }] }
  const gauge = { node: 1, service: 'kafka', address: '192.0.2.7', client_id: 'gauge', connections: 1, reason: 'not authenticated' }
  await t.open('/')
  await t.page.route(/\/api\/v1\/security$/, (route) => route.fulfill({ json: status }))
  await t.page.route(/\/security\/access\/confirm$/, (route) => {
    inherited.confirmed = true
    return route.fulfill({ status: 204 })
  })
  await t.page.route(/\/security\/access\/end$/, (route) => {
    const applied = !!route.request().postDataJSON().force
    if (applied) status.inherited = undefined
    const policy = { authentication: 'off', tls: 'off', acls: 'off' } as const
    return route.fulfill({ json: { policy, applied, refused: [gauge], offline: [], unconfirmed: [] } satisfies SecurityChange })
  })
  await t.link('Security policy').click()
  await t.see('Kafka accepts clients on other machines without a login')
  await t.see('Other machines can use Kafka and MQTT without TLS')
  await t.check('inherited')
  await t.button('Confirm access').click()
  await t.submit('Keep access')
  await t.see('An admin has confirmed this access')
  await t.button('End access').click()
  await t.row('gauge').getByText('Not authenticated').waitFor()
  await t.check('inherited-end')
  await t.submit('End and disconnect')
  await t.gone('Access from before the upgrade')
})

test('login: an anonymous visitor reaches the form, and returns', async (t) => {
  t.allow(409)
  await t.control('/spare')
  await t.open('/', { node: 4, user: '' })
  await t.button('Log in').click()
  await t.page.getByText('First login?').click()
  await t.see('cairn user initial-password')
  await t.field('User').fill('admin')
  await t.field('Password').fill(environment.password)
  await t.button('Log in').click()
  await t.see('The cluster has no user of this name')
  await t.check('login-optional')
  await t.button('Continue without a login').click()
  await t.link('Users').waitFor()
})

test('scrub: run one, and accept a loss', async (t) => {
  t.allow(400)
  await createReadings(t, 'line-7', 100)
  await t.control('/spare') // the other nodes may be old enough for a scheduled scrub
  await t.open('/scrub', { node: 4, user: '' })
  await t.see('No full scrub has run yet')
  await t.check('scrub-never')
  await t.open('/scrub')
  await t.button('Start scrub').click()
  await t.field('Topic').fill('no-such-topic')
  await t.button('Start').click()
  await t.page.locator('dialog [role=alert]').waitFor()
  await t.field('Topic').fill('')
  await t.submit('Start')
  await t.until('all nodes have finished', async () => (await t.row('Idle').locator('time').count()) >= 3)
  await t.see('No corruption found')
  await t.check('scrub')

  // Other suites corrupt real files. Here, the node's report is changed on its way to the page.
  const lost = {
    partition: 'line-7-0',
    path: 'line-7-0/0.log',
    position: '4096',
    cause: 'wrong CRC',
    state: 'lost',
    detail: '3 records are lost',
  }
  const report = await t.api('GET', '/scrub')
  report.nodes[0].damage = [lost]
  await t.page.route('**/api/v1/scrub', (route) =>
    route.request().method() === 'GET' ? route.fulfill({ json: report }) : route.fallback(),
  )
  await t.link('Topics').click()
  await t.field('Filter topics').fill('line-7')
  await t.row('line-7').getByText('Records lost').waitFor()
  await t.link('line-7').click()
  await t.see('Corruption in line-7-0')
  await t.check('topic-loss')
  await t.link('Details').click()
  await t.row('line-7-0').click()
  await t.see('3 records are lost')
  await t.check('scrub-damage')
  await t.button('Accept the loss').click()
  await t.field('Type line-7 to confirm').fill('line-7')
  const [request] = await Promise.all([t.page.waitForRequest((r) => r.method() === 'POST'), t.submit('Discard records')])
  assert.deepEqual(request.postDataJSON(), { topic: 'line-7', accept_loss: true })
})
