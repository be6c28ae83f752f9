import type { ComponentChildren } from 'preact'
import { useEffect, useId, useRef, useState } from 'preact/hooks'
import { visible } from '../lib/text'
import { Icon } from './Icon'

interface Labelled {
  label: string
  hint?: ComponentChildren
  /** Shows the label only to screen readers. */
  bare?: boolean
  required?: boolean
  disabled?: boolean
}

interface ControlProps {
  id: string
  'aria-describedby'?: string
}

function Field({ label, hint, bare, control }: Labelled & { control: (props: ControlProps) => ComponentChildren }) {
  const id = useId()
  return (
    <div class="field">
      <label for={id} class={bare ? 'sr' : undefined}>
        {label}
      </label>
      {control({ id, 'aria-describedby': hint ? `${id}-hint` : undefined })}
      {hint && (
        <p id={`${id}-hint`} class="hint">
          {hint}
        </p>
      )}
    </div>
  )
}

interface TextProps extends Labelled {
  value: string
  onInput: (value: string) => void
  placeholder?: string
  mono?: boolean
  autofocus?: boolean
  minLength?: number
  maxLength?: number
}

interface InputProps extends TextProps {
  type?: 'text' | 'search' | 'password' | 'number' | 'datetime-local' | 'date' | 'time' | 'url'
  min?: number | string
  max?: number | string
  step?: number | string
  pattern?: string
  title?: string
  list?: string
  inputMode?: 'numeric' | 'decimal'
  autocomplete?: string
  /** Values to offer while the user types. */
  suggestions?: string[]
}

const verbatim = { spellcheck: false, autocapitalize: 'off', autocomplete: 'off' } as const

export function TextField({ label, hint, bare, mono, onInput, suggestions, ...rest }: InputProps) {
  const control = (props: ControlProps) => (
    <>
      <input
        {...verbatim}
        {...props}
        list={suggestions && `${props.id}-list`}
        {...(rest as object)}
        class={mono ? 'mono' : undefined}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
      {suggestions && (
        <datalist id={`${props.id}-list`}>
          {suggestions.map((value) => (
            <option key={value} value={value} />
          ))}
        </datalist>
      )}
    </>
  )
  return <Field label={label} hint={hint} bare={bare} control={control} />
}

export function TextArea({ label, hint, bare, mono, onInput, rows = 6, ...rest }: TextProps & { rows?: number }) {
  const control = (props: ControlProps) => (
    <textarea
      {...verbatim}
      {...props}
      {...rest}
      rows={rows}
      class={mono ? 'mono' : undefined}
      onInput={(event) => onInput(event.currentTarget.value)}
    />
  )
  return <Field label={label} hint={hint} bare={bare} control={control} />
}

interface SelectProps<T> extends Labelled {
  value: T
  onChange: (value: T) => void
  options: readonly (readonly [T, string])[]
}

export function Select<T extends string>({ label, hint, bare, onChange, options, ...rest }: SelectProps<T>) {
  const control = (props: ControlProps) => (
    <div class="select">
      <select {...props} {...rest} onChange={(event) => onChange(event.currentTarget.value as T)}>
        {options.map(([value, text]) => (
          <option key={value} value={value}>
            {visible(text)}
          </option>
        ))}
      </select>
      <Icon name="down" />
    </div>
  )
  return <Field label={label} hint={hint} bare={bare} control={control} />
}

interface FileProps extends Labelled {
  accept?: string
  onChange?: (file: File | undefined) => void
  /** Lets the user select several files. */
  onChangeAll?: (files: File[]) => void
}

export function FileField({ label, hint, onChange, onChangeAll, ...rest }: FileProps) {
  function change(files: File[]) {
    onChange?.(files[0])
    onChangeAll?.(files)
  }
  const control = (props: ControlProps) => (
    <input type="file" multiple={!!onChangeAll} {...props} {...rest} onChange={(event) => change([...(event.currentTarget.files ?? [])])} />
  )
  return <Field label={label} hint={hint} control={control} />
}

export function Checkbox({
  label,
  hint,
  checked,
  disabled,
  onChange,
}: Labelled & { checked: boolean; onChange: (checked: boolean) => void }) {
  const id = useId()
  return (
    <div class="checkbox">
      <label>
        <input
          type="checkbox"
          checked={checked}
          disabled={disabled}
          aria-describedby={hint ? id : undefined}
          onChange={(event) => onChange(event.currentTarget.checked)}
        />
        {label}
      </label>
      {hint && (
        <p id={id} class="hint">
          {hint}
        </p>
      )}
    </div>
  )
}

/** A filter that reports its value when the user pauses. The key "/" moves the focus to it. */
export function SearchField({ label, value, onInput }: { label: string; value: string; onInput: (value: string) => void }) {
  const [typed, setTyped] = useState(value)
  const report = useRef(onInput)
  report.current = onInput
  const known = useRef(value)
  if (value !== known.current) {
    known.current = value // the page has changed the value, as on a navigation
    setTyped(value)
  }
  useEffect(() => {
    if (typed === known.current) return
    const timer = setTimeout(() => {
      report.current(typed)
      known.current = typed
    }, 200)
    return () => clearTimeout(timer)
  }, [typed])
  return (
    <div class="search">
      <Icon name="search" />
      <input
        {...verbatim}
        type="search"
        aria-label={label}
        placeholder={label}
        value={typed}
        onInput={(event) => setTyped(event.currentTarget.value)}
      />
    </div>
  )
}

export const Row = ({ children }: { children: ComponentChildren }) => <div class="row">{children}</div>
