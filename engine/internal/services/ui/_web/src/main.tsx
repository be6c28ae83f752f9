import './styles/base.css'
import './styles/shell.css'
import './styles/controls.css'
import './styles/content.css'
import { render } from 'preact'
import { applyTheme } from './lib/theme'
import { App } from './shell/App'

applyTheme()
render(<App />, document.getElementById('app') as HTMLElement)
