import assert from 'node:assert/strict'
import { test } from 'node:test'
import { consoleAfter } from './addresses'

test('the console follows a change of address', () => {
  const at = (host: string) => `https://${host}:9600/ui/`
  const leased = { name: 'eth0', dhcp: true, current_addresses: ['10.0.0.5/24'] }
  const fixed = (address: string) => ({ ...leased, dhcp: false, addresses: [address] })
  const here = `${at('10.0.0.5')}#/machine/network`
  assert.equal(consoleAfter(here, leased, leased), at('10.0.0.5'))
  assert.equal(consoleAfter(here, leased, fixed('10.0.0.5/24')), at('10.0.0.5'))
  assert.equal(consoleAfter(here, leased, fixed('10.0.0.9/24')), at('10.0.0.9'))
  assert.equal(consoleAfter(here, leased, fixed('2001:db8::9/64')), at('[2001:db8::9]'))
  assert.equal(consoleAfter(here, fixed('10.0.0.5/24'), leased), undefined)
  assert.equal(consoleAfter(at('press.local'), fixed('10.0.0.5/24'), leased), at('press.local'))
  assert.equal(consoleAfter(at('press.local'), leased, fixed('10.0.0.9/24')), at('10.0.0.9'))
})
