import assert from 'node:assert/strict'
import { test } from './harness'
import { createReadings, rowsStartWith } from './kafka'
import { markup, staysText } from './markup'

test('share groups: members share a partition, and an empty group is reset and deleted', async (t) => {
  await t.withServices()
  const [topic, group, workers] = ['jobs', `printers ${markup}`, ['printer-1', markup]]
  const path = `/groups/${encodeURIComponent(group)}`
  await createReadings(t, topic, 100)
  await t.until('the group exists', () => t.api('POST', `${path}/reset`, { to: 'offset', offset: 60, topics: [{ topic }], share: true }))
  for (const id of workers) await t.control('/kafka/share', { group, topic, id })
  await t.open('/groups?filter=printers')
  await rowsStartWith(t, 'Consumer groups', / Share group jobs Stable 2 40$/)
  await staysText(t.row('Share group'))
  await t.check('share-groups')
  const finding = { code: 'share-test', grade: 'note', subject: `node/1/group/${group}/jobs`, text: 'Two jobs were rejected' }
  await t.page.route('**/doctor', (route) => route.fulfill({ json: { healthy: true, findings: [finding] } }))
  await t.link(/^printers/).click()
  await t.see(finding.text)
  await rowsStartWith(t, 'Offsets', /^jobs 0 2 members 60 100 40 0$/)
  await t.button('Start offset').waitFor()
  await staysText(t.row('jobs (0)'))
  await t.check('share-group')

  for (const id of workers) await t.control('/kafka/close', { group, id })
  await t.see('No members')
  await t.button('Reset offsets').click()
  await t.button('Preview').click()
  await t.see('read 60 records again')
  await t.submit('Reset offsets')
  await rowsStartWith(t, 'Offsets', /^jobs 0 – 0 100 100 0$/)
  t.allow(404) // a refresh can overtake the deletion
  await t.choose('Group actions', 'Delete group')
  await t.see('share.auto.offset.reset')
  await t.submit('Delete group')
  await assert.rejects(t.api('GET', path), /: 404 /)
})
