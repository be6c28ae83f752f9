import { testAlsoDegraded } from './harness'
import { createTopic, firstMs, produce, rowsStartWith } from './kafka'
import { desktop, phone } from './tester'

testAlsoDegraded('logs: filter and follow', async (t) => {
  const name = t.unique('syslog')
  const entry = (second: number, host: string, severity: string, app: string, text: string) => ({
    timestamp_ms: firstMs + second * 1000,
    value: { text },
    headers: Object.entries({ host, severity, app }).map(([key, value]) => ({ key: { text: key }, value: { text: value } })),
  })
  await createTopic(t, name)
  await produce(t, name, [
    entry(0, 'gateway', 'info', 'sshd', 'Accepted publickey for service'),
    entry(10, 'plc-1', 'warning', 'modbusd', 'Unit 7 timed out after 500 ms'),
    entry(20, 'plc-2', 'err', 'kernel', 'mmc0: <b>I/O error</b>, sector 81920'),
    entry(30, 'gateway', 'crit', 'ups', 'Battery is low'),
    entry(40, 'plc-1', 'notice', 'modbusd', 'Unit 7 responds again'),
  ])
  await t.open(`/topics/${name}/logs`)
  await rowsStartWith(t, 'Log entries', /notice plc-1 modbusd Unit 7 responds/, /Battery/, /<b>I\/O error/)
  await t.check('logs')
  await t.page.setViewportSize(phone)
  await t.row('Battery').locator('time').waitFor()
  await t.page.setViewportSize(desktop)
  await t.field('Severity').selectOption('warning')
  await t.field('Host').fill('plc-*')
  await t.see(/^2 matches/)
  await t.field('Search').fill('unit 7')
  await t.see(/^1 match /)
  await t.field('Follow').check()
  await t.see(/^Live$/)
  await produce(t, name, [entry(50, 'gateway', 'err', 'x', 'Unit 7 elsewhere'), entry(51, 'plc-2', 'err', 'x', 'Unit 7 failed')])
  await rowsStartWith(t, 'Log entries', /Unit 7 failed/, /Unit 7 timed out/)
  await t.open(`/topics/${name}/logs?from=${firstMs + 10_000}&to=${firstMs + 30_000}`)
  await t.see(/^2 lines$/)
  await rowsStartWith(t, 'Log entries', /I\/O error/, /timed out/)
})
