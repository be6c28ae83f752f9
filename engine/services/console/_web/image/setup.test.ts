// What an owner does in a browser with real machines. test/suites/hardware boots them, and runs one task at a time.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import axe from 'axe-core'
import { chromium } from 'playwright-core'

interface Task {
  name: keyof typeof tasks
  chromium: string
  url: string
  /** What mDNS has answered, since a test machine's resolver may not ask it. */
  hosts?: Record<string, string>
  /** For downloads and screenshots. */
  dir: string
  password: string
  /** What the machines' screens show. */
  machines?: { name: string; address: string; fingerprint: string; code: string }[]
  byAddress?: boolean
  siteFiles?: string[]
  backup?: string
  secret?: string
  peer?: string
}

const task: Task = JSON.parse(process.env.CAIRN_CONSOLE_TEST ?? '')
const rules = Object.entries(task.hosts ?? {}).map(([name, address]) => `MAP ${name} ${address}`)
const resolver = `--host-resolver-rules=${[...rules, 'MAP * ~NOTFOUND', 'EXCLUDE 192.0.2.*'].join(', ')}`
const browser = await chromium.launch({ executablePath: task.chromium, args: ['--disable-gpu', '--no-proxy-server', resolver] })
const page = await browser.newPage()
const problems: string[] = []
page.setDefaultTimeout(600_000)
page.on('pageerror', (error) => problems.push(error.message))

const click = (name: string | RegExp) => page.getByRole('button', { name, exact: true }).click()
const fill = (label: string | RegExp, value = '') => page.getByLabel(label, { exact: true }).fill(value)
const see = (text: string | RegExp) => page.getByText(text).filter({ visible: true }).first().waitFor()

async function shot(name: string) {
  for (const [device, width] of Object.entries({ phone: 360, desktop: 1100 })) {
    await page.setViewportSize({ width, height: 800 })
    await page.screenshot({ path: `${task.dir}/${task.name}-${name}-${device}.png`, fullPage: true, caret: 'initial' })
    if (await page.evaluate('document.documentElement.scrollWidth > innerWidth')) problems.push(`${name} scrolls sideways on a ${device}`)
  }
  await page.evaluate(axe.source)
  const violations = await page.evaluate<axe.Result[]>('axe.run({ preload: false }).then((results) => results.violations)')
  problems.push(...violations.map((v) => `${name}: ${v.id}: ${v.nodes[0]?.html}`))
  console.log(`saw ${name}`)
}

async function passWarning() {
  await page.locator('#details-button').click()
  await page.locator('#proceed-link').click()
}

/** Opens port 80, which redirects to the console, and retries while the node starts. */
async function open(url: string) {
  let result = ''
  for (let attempt = 0; attempt < 300; attempt++) {
    result = await page.goto(url, { timeout: 20_000 }).then(String, String)
    if (result.includes('ERR_CERT')) return passWarning()
    await page.waitForTimeout(2000)
  }
  throw new Error(result)
}

const follow = (name: string) => page.getByRole('link', { name, exact: true }).first().click()

async function choose(menu: string, item: string) {
  await click(menu)
  await page.getByRole('menuitem', { name: item, exact: true }).click()
}

async function confirm(name: string, typed?: string) {
  if (typed) await fill(/to confirm/, typed)
  await page.getByRole('dialog').getByRole('button', { name, exact: true }).click()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
}

async function forgetPassword() {
  await page.getByText('Forgot the password?').click()
  await shot('forgotten')
  await page.getByLabel('Recovery file').setInputFiles(`${task.dir}/cairn-recovery.toml`)
  await see('Set a new password')
}

async function setPassword(password: string) {
  await fill('New password', password)
  await fill('Repeat the password', password)
  await fill('User', 'admin')
  await shot('password')
  await click('Set password and log in')
  await follow('Overview')
}

async function logIn(user: string, password?: string) {
  await passWarning()
  await enter(user, password)
}

async function enter(user: string, password?: string) {
  await fill('User', user)
  await fill('Password', password)
  await shot('login')
  await click('Log in')
}

async function select() {
  for (const { name, address, fingerprint, code } of task.machines ?? []) {
    if (task.byAddress) {
      await fill('IP address of a missing machine', address)
      await click('Find')
      await page.locator('.by-address button:disabled').waitFor()
    }
    const box = page.getByRole('listitem').filter({ hasText: fingerprint }).getByRole('checkbox', { name })
    if (await box.isEnabled()) await box.check()
    if (code) await fill(`Setup code on the screen of ${name}`, code)
  }
  await shot('machines')
  await click(`Blink ${task.machines?.at(-1)?.name}`)
  await see('blinks rapidly')
}

async function begin() {
  await page.goto(task.url)
  await shot('welcome')
  await page.getByRole('link', { name: 'Continue with HTTPS' }).click()
  await passWarning()
  await select()
  await click(/^Continue with/)
}

async function restore(file: string) {
  await page.getByLabel('Backup file').setInputFiles(file)
  await fill('Passphrase', 'not the passphrase')
  await click('Restore')
  await see('private key is wrong')
  await shot('restore')
  await fill('Passphrase', task.password)
  await click('Restore')
}

async function saveResults() {
  for (const name of ['Recovery details', 'ca.pem']) {
    const [download] = await Promise.all([page.waitForEvent('download'), click(name)])
    await download.saveAs(`${task.dir}/${download.suggestedFilename()}`)
  }
  for (const client of ['kcat', 'kazoo', 'mosquitto']) {
    await page.getByLabel('Client').selectOption(client)
    writeFileSync(`${task.dir}/${client}.txt`, await page.getByRole('group', { name: 'Settings' }).innerText())
  }
}

const tasks = {
  async create() {
    await begin()
    await fill('Site name', 'Plant <b>Linz')
    await fill('Password', task.password)
    await fill('Repeat the password', task.password)
    await page.getByLabel('Start with').selectOption(task.backup ? 'backup' : 'site')
    if (task.siteFiles) await page.getByLabel('Site file').setInputFiles(task.siteFiles)
    await shot('cluster')
    await click(/^Set up/)
    await see('Connect the nodes')
    await shot('progress')
    if (task.backup) await restore(task.backup)
    await see('Plant <b>Linz is ready')
    await page.reload()
    await see('Plant <b>Linz is ready')
    await shot('ready')
    await saveResults()
    await click(/^Close the setup/)
    await logIn('admin', task.password)
    await see('Plant <b>Linz')
  },

  async encrypt() {
    await begin()
    await fill('Site name', 'Shop')
    await fill('Password', task.password)
    await fill('Repeat the password', task.password)
    await page.getByLabel('Encrypt the data').check()
    const [download] = await Promise.all([page.waitForEvent('download'), click('Download a new recovery key')])
    await download.saveAs(`${task.dir}/${download.suggestedFilename()}`)
    await fill('Recovery key', 'I have not saved it')
    await click(/^Set up/)
    await see('missing or mistyped')
    await fill('Recovery key', readFileSync(`${task.dir}/cairn-recovery-key.txt`, 'utf8'))
    await shot('cluster')
    await click(/^Set up/)
    await see('Shop is ready')
    await saveResults()
    await click(/^Close the setup/)
    await logIn('admin', task.password)
    await page.getByRole('link', { name: 'Nodes', exact: true }).first().click()
    await see('Node 1 unlocks with node 2')
    await see('Node 2 unlocks with node 1')
    await shot('nodes')
  },

  async maintain() {
    await open(task.url)
    await enter('admin', task.password)
    await follow('This machine')
    await choose('More actions', 'Reboot')
    await confirm('Reboot')
    await see('Your session has ended') // without a reload, or a new warning
    await enter('admin', task.password)
    await follow('Network')
    await page.getByLabel('Use DHCP').uncheck()
    await fill('Static address', `${task.peer}/24`)
    await shot('network')
    await click('Apply')
    await confirm('Apply and restart')
    await open(`http://${task.peer}`)
    await enter('admin', task.password)
    await see('are rolled back in')
    await shot('trial')
    await click('Keep settings')
    await page.getByText('are rolled back in').waitFor({ state: 'detached' })
    await see('3 of 3')
    await click('Log out')
    await forgetPassword()
    await setPassword('soon forgotten too')
  },

  async recover() {
    await open(task.url)
    await forgetPassword()
    await see('is switched off')
    for (const box of await page.getByLabel(/is switched off/).all()) await box.check()
    await shot('plan')
    const lost = (await page.getByText(/is switched off/).allInnerTexts()).map((text) => /\d+/.exec(text)?.[0])
    assert.equal(lost.length, 2)
    await click('Recover')
    await confirm('Recover and restart', 'recover')
    await forgetPassword()
    await setPassword(task.password)
    await see(/need.? attention/)
    await shot('overview')
    await page.evaluate("location.hash = '#/recovery'")
    await see('The cluster has a quorum')
    await shot('next')
    await follow('Nodes')
    for (const node of lost) {
      await choose(`Actions for node ${node}`, 'Remove')
      await confirm('Remove node', node)
    }
    await follow('Topics')
    await see('orders')
    await shot('topics')
  },

  async grow() {
    await open(task.url)
    await enter('admin', task.password)
    await follow('Nodes')
    for (const { name } of task.machines ?? []) {
      await click('Adopt a machine')
      await page.getByRole('checkbox', { name }).check()
      await confirm('Adopt')
    }
    await page.getByText('Follower', { exact: true }).nth(1).waitFor()
    await shot('nodes')
    await follow('Overview')
    await see('3 of 3')
    await shot('overview')
  },

  async reset() {
    await open(task.url)
    await enter('admin', task.password)
    await follow('This machine')
    await choose('More actions', 'Factory reset')
    await shot('dialog')
    await confirm('Erase and reboot', 'erase')
  },

  async again() {
    await page.goto(task.url)
    await page.getByRole('link', { name: 'Continue with HTTPS' }).click()
    await passWarning()
    await page.getByLabel('Recovery file').setInputFiles(`${task.dir}/cairn-recovery.toml`)
    await fill('Site name', 'Second life')
    await fill('Password', task.password)
    await fill('Repeat the password', task.password)
    await shot('form')
    await click('Set up')
    await see('Second life is ready')
    await saveResults()
    await click(/^Close the setup/)
    await logIn('admin', task.password)
    await see('Second life')
  },

  async unlock() {
    await assert.rejects(page.goto(`${task.url}#/machine`), /ERR_CERT/)
    await passWarning()
    await see('does not respond')
    await fill('Recovery key', task.secret)
    await click('Unlock')
    await see('not the recovery key of this machine')
    await shot('locked')
    await fill('Recovery key', readFileSync(`${task.dir}/cairn-recovery-key.txt`, 'utf8').toUpperCase())
    await click('Unlock')
    await see('is unlocked')
  },

  async join() {
    await begin()
    await click('Join a cluster')
    await fill('Join secret', task.secret)
    await click(/^Set up/)
    await see('enter the address of one of its nodes')
    await shot('cluster')
    await fill('Address of a node', task.peer)
    await click(/^Set up/)
    await see('has joined the cluster')
  },

  async replace() {
    await assert.rejects(page.goto(`${task.url}#/nodes`), /ERR_CERT/)
    await logIn('admin', task.password)
    await click('Adopt a machine')
    const [dead] = await page.getByLabel('In place of').selectOption({ index: 1 })
    await fill(/to confirm/, dead)
    await select()
    await click('Adopt')
    await see(`has joined as node 4, and replaces node ${dead}`)
  },

  async rescue() {
    await assert.rejects(page.goto(`${task.url}#/machine`), /ERR_CERT/)
    await logIn(task.secret ? 'rescue' : 'admin', task.secret ?? task.password)
    await page.getByRole('link', { name: 'Log', exact: true }).click()
    await see('network: ')
    const tabs = page.getByRole('navigation', { name: 'Machine' })
    await tabs.getByText('Settings').click()
    assert.match(await page.getByLabel('cairn.toml').inputValue(), /secret = /)
    await tabs.getByText('Status').click()
    await fill('Host and port', `${task.peer}:9`)
    await click('Test')
    await see(/tcp: .*(refused|unreachable|did not respond)/)
    await shot('status')
    await fill('Address of another node', task.peer)
    await click('Add')
    await see('will look for a node')
  },
}

try {
  await tasks[task.name]()
  assert.deepEqual(problems, [])
} catch (error) {
  console.log(`${page.url()} shows:\n${await page.innerText('body')}`)
  throw error
} finally {
  await browser.close()
}
