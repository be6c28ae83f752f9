import { Store, stored } from './store'

const choice = stored('cairn.theme')
const system = matchMedia('(prefers-color-scheme: dark)')

export const theme = new Store<'light' | 'dark'>('light')

export function applyTheme() {
  const dark = choice.get() ? choice.get() === 'dark' : system.matches
  document.documentElement.dataset.theme = dark ? 'dark' : 'light'
  theme.set(dark ? 'dark' : 'light')
}

/** Switches the theme. Choosing the system's theme follows the system again. */
export function toggleTheme() {
  const dark = theme.value !== 'dark'
  choice.set(dark === system.matches ? '' : dark ? 'dark' : 'light')
  applyTheme()
}

system.addEventListener('change', applyTheme)
