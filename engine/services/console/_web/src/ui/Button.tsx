import type { ComponentChildren } from 'preact'
import { Icon, type IconName } from './Icon'
import { toast, toastError } from './Toast'

interface ButtonProps {
  kind?: 'primary' | 'danger' | 'quiet'
  type?: 'button' | 'submit'
  icon?: IconName
  small?: boolean
  busy?: boolean
  disabled?: boolean
  /** The accessible name. A button without children needs it. */
  label?: string
  expanded?: boolean
  onClick?: () => unknown
  children?: ComponentChildren
}

export function Button({ kind, type = 'button', icon, small, busy, disabled, label, expanded, onClick, children }: ButtonProps) {
  // A busy button is not disabled, because it would lose the keyboard's focus.
  return (
    <button
      type={type}
      class={['button', kind, small && 'small', !children && 'square'].filter(Boolean).join(' ')}
      disabled={disabled}
      aria-disabled={busy || undefined}
      aria-label={label}
      aria-expanded={expanded}
      title={children ? undefined : label}
      onClick={() => busy || Promise.resolve(onClick?.()).catch(toastError)}
    >
      {busy ? <span class="spinner" /> : icon && <Icon name={icon} />}
      {children}
    </button>
  )
}

async function copy(text: string) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text)
  // A page that is served over plain HTTP has only the older interface.
  const write = (event: ClipboardEvent) => {
    event.clipboardData?.setData('text/plain', text)
    event.preventDefault()
  }
  document.addEventListener('copy', write)
  const copied = document.execCommand('copy')
  document.removeEventListener('copy', write)
  if (!copied) throw new Error('the browser does not allow copying: select the text instead')
}

export function Copy({ text, label = 'Copy' }: { text: string; label?: string }) {
  return <Button kind="quiet" small icon="copy" label={label} onClick={() => copy(text).then(() => toast('Copied'))} />
}

interface SegmentedProps<T> {
  label: string
  value: T
  onChange: (value: T) => void
  options: readonly (readonly [T, string])[]
}

export function Segmented<T extends string>({ label, value, onChange, options }: SegmentedProps<T>) {
  return (
    <div class="segmented" role="group" aria-label={label}>
      {options.map(([option, text]) => (
        <button key={option} type="button" aria-pressed={option === value} onClick={() => onChange(option)}>
          {text}
        </button>
      ))}
    </div>
  )
}
