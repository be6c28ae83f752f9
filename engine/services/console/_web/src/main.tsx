import './styles/base.css'
import './styles/shell.css'
import './styles/controls.css'
import './styles/content.css'
import { render } from 'preact'
import { applyTheme } from './lib/theme'
import { Setup } from './setup/Setup'
import { App } from './shell/App'

applyTheme()
const root = document.getElementById('app') as HTMLElement
render(root.dataset.page === 'setup' ? <Setup /> : <App />, root)
