import assert from 'node:assert/strict'
import { test } from './harness'
import { environment, phone } from './tester'

test('shell: log in, keep the deep link, and log out', async (t) => {
  t.allow(401)
  await t.open('/nowhere', { user: '' })
  await t.field('User').fill('admin')
  await t.field('Password').fill('wrong password')
  await t.button('Log in').click()
  await t.page.getByRole('alert').waitFor()
  await t.check('login')
  await t.logIn('admin')
  await t.see('Page not found')
  await t.page.reload()
  await t.see('Page not found')
  await t.check('not-found')
  await t.button('Log out').click()
  await t.see('Log in to cairn')
  await t.gone('Your session has ended')
  await t.page.reload()
  await t.see('Log in to cairn')
})

test('shell: themes, and the menu on a phone', async (t) => {
  await t.open('/nowhere')
  await t.button('Use the dark theme').click()
  await t.page.reload()
  await t.button('Use the light theme').waitFor()
  assert.equal(await t.page.locator('html').getAttribute('data-theme'), 'dark')
  await t.page.setViewportSize(phone)
  await t.button('Log out').waitFor({ state: 'hidden' })
  await t.button('Menu').click()
  await t.button('Log out').waitFor()
})

test('shell: below the sub-path of a reverse proxy', async (t) => {
  await t.open('/nowhere', { proxy: true })
  for (const path of ['/', '/ui']) {
    await t.page.goto(environment.proxy + path)
    assert.equal(t.page.url(), `${environment.proxy}/ui/`)
    await t.button('Log out').waitFor()
  }
})
