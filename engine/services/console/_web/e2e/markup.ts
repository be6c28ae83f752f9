import assert from 'node:assert/strict'
import type { Locator } from 'playwright-core'

/** A user's text with markup and a change of direction, and how the console must show it. */
export const markup = '<img src=x onerror=alert(1)>\u202e&lt;'
export const shownMarkup = '<img src=x onerror=alert(1)>\\u{202e}&lt;'

/** Waits until an element shows the markup as text, and checks that the page interprets it nowhere. */
export async function staysText(element: Locator) {
  await element.filter({ hasText: shownMarkup }).first().waitFor()
  const main = element.page().locator('main')
  assert.equal(await main.locator('img').count(), 0)
  assert.ok(!(await main.innerText()).includes('\u202e'), 'the page has an unmarked change of direction')
}
