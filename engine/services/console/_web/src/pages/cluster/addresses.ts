import type { ApplianceInterface } from '../../api/schema'

export const isIPv4 = (address: string) => !address.includes(':')

const hostOf = (prefix: string) => prefix.replace(/\/.*/, '').replace(/.*:.*/, '[$&]')

/** Reports whether a URL's host is one of the addresses, which have prefix lengths. */
export const isAt = (url: string, addresses: string[] = []) => addresses.map(hostOf).includes(new URL(url).hostname)

/** Returns the console's URL after a change of an interface, or undefined if a DHCP server decides it. */
export function consoleAfter(url: string, before: ApplianceInterface, after: ApplianceInterface): string | undefined {
  const next = new URL('.', url)
  const direct = isAt(url, before.current_addresses)
  const leased = direct && !isAt(url, before.addresses) && after.dhcp
  if (leased || isAt(url, after.addresses)) return next.href
  const address = after.addresses?.find((a) => direct || !before.current_addresses?.includes(a))
  if (!address) return direct ? undefined : next.href
  next.hostname = hostOf(address)
  return next.href
}
