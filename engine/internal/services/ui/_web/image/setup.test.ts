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
const see = (text: string | RegExp) => page.getByText(text).first().waitFor()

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

async function logIn(user: string, password?: string) {
  await passWarning()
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
