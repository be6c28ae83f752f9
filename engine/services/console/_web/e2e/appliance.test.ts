// These routes exist only on the image, so the browser gets them from a stand-in. The type check keeps
// the stand-in's responses in line with the API.
import assert from 'node:assert/strict'
import type { ApplianceDisks, ApplianceSettings, ClusterUpdate, UpdateFile } from '../src/api/schema'
import { test } from './harness'
import { asImage } from './image'

test('machine: log, update, disks, settings and reboot', async (t) => {
  t.allow(409)
  const status = await asImage(t)
  const settings: ApplianceSettings = { text: 'lan = true\n' }
  const disk = { bus: 'nvme', bytes: '512000000000', system: false, data: false }
  const disks: ApplianceDisks = {
    disks: [
      { ...disk, name: 'sda', bus: 'usb', model: 'Stick', serial: '1', holds: 'cairn system and data', system: true, data: true },
      { ...disk, name: 'nvme0n1', model: '<b>SSD</b>', serial: '2', holds: 'partitions: Windows NTFS', erase_code: 'c0de' },
    ],
  }
  const log = `${Array.from({ length: 5000 }, (_, i) => `[${i}.000] INFO routine line`).join('\n')}\nWARN <b>disk</b> \x1b[31mslow\n`
  const changes: string[] = []
  await t.page.route(/\/api\/v1\/appliance/, (route) => {
    const request = route.request()
    const path = request.url().replace(/.*appliance/, '')
    if (request.method() === 'GET')
      return route.fulfill(path === '/log' ? { body: log } : { json: path === '/settings' ? settings : path === '/disks' ? disks : status })
    if (path === '/disks/move') {
      assert.deepEqual(request.postDataJSON(), { purpose: 'install', disk: 'nvme0n1', erase: 'c0de' })
      disks.move = { purpose: 'install', disk: 'SSD (512.0 GB)', state: 'copying', percent: 40 }
      return route.fulfill({ status: 204 })
    }
    if (path === '/update' && !changes.includes('refused')) {
      changes.push('refused')
      return route.fulfill({ status: 409, json: { status: 409, code: 'conflict', message: 'the signature is invalid' } })
    }
    changes.push(path === '/settings' ? request.postDataJSON().text : path)
    status.settings_rollback_seconds = path === '/settings' ? 300 : undefined
    return route.fulfill({ status: 204 })
  })
  await t.page.reload()
  await t.link('This machine').click()
  await t.see('1 d 1 h')
  await t.check('machine')

  await t.link('Log').click()
  await t.see('WARN <b>disk</b> \\x1b[31mslow')
  await t.see('of 5,001 lines')
  await t.check('machine-log')
  await t.field('Filter lines').fill('[17.000]')
  await t.see(/^\[17.000] INFO routine line$/)

  await t.button('Update').click()
  const choose = (size: number) =>
    t.field('Update file').setInputFiles({ name: 'cairn.update', mimeType: 'application/octet-stream', buffer: Buffer.alloc(size) })
  await choose(2000)
  await t.button('Install and reboot').click()
  await t.see('an update has at most 1 kB')
  await choose(500)
  await t.button('Install and reboot').click()
  await t.see('The signature is invalid')
  await t.submit('Install and reboot')

  await t.link('Disks').click()
  await t.see('<b>SSD</b>')
  await t.choose('Actions for nvme0n1', 'Install on this disk')
  assert.ok(await t.button('Erase and copy').isDisabled())
  await t.check('machine-install')
  await t.field('Type nvme0n1 to confirm').fill('nvme0n1')
  await t.submit('Erase and copy')
  await t.see('The installation is running')
  await t.check('machine-disks')

  await t.link('Settings').click()
  await t.field('cairn.toml').fill('lan = false\n')
  await t.button('Apply').click()
  await t.submit('Apply and restart')
  await t.button('Keep settings').click()
  await t.gone('rolled back in')
  await t.choose('More actions', 'Factory reset')
  assert.ok(await t.button('Erase and reboot').isDisabled())
  await t.button('Cancel').click()
  await t.choose('More actions', 'Reboot')
  await t.submit('Reboot')
  assert.deepEqual(changes, ['refused', '/update', 'lan = false\n', '/settings/confirmation', '/reboot'])

  let update: ClusterUpdate = { state: 'none' }
  const file: UpdateFile = { version: '1.5.0', board: 'pi', sha256: 'c0de', bytes: '500' }
  await t.page.route(/\/api\/v1\/cluster\/update/, (route) => {
    const method = route.request().method()
    if (method === 'GET' || method === 'POST') return route.fulfill({ json: method === 'GET' ? update : file })
    if (method === 'PUT') assert.deepEqual(route.request().postDataJSON(), { files: [file], window: '02:00-04:00Z' })
    update = { state: method === 'PUT' ? 'running' : 'cancelled', version: file.version, text: 'node 2 is installing version 1.5.0' }
    return route.fulfill({ status: 204 })
  })
  await t.link('Nodes').click()
  await t.button('Update all').click()
  await choose(500)
  await t.field('Maintenance window').fill('02:00-04:00Z')
  await t.check('cluster-update')
  await t.submit('Start update')
  await t.see('Node 2 is installing')
  await t.check('cluster-updating')
  await t.button('Stop updating').click()
  await t.gone('Updating to 1.5.0')
  await t.page.unrouteAll({ behavior: 'ignoreErrors' })
})
