import { useId, useRef, useState } from 'preact/hooks'
import { Icon } from './Icon'
import { toastError } from './Toast'

export interface MenuItem {
  label: string
  onSelect: () => unknown
  danger?: boolean
}

const itemHeight = 34

/** A button that opens a list of actions. The list is a popover, so that a table does not clip it. */
export function Menu({ label, items }: { label: string; items: (MenuItem | false | undefined)[] }) {
  const id = useId()
  const button = useRef<HTMLButtonElement>(null)
  const list = useRef<HTMLDivElement>(null)
  const [open, setOpen] = useState(false)
  const shown = items.filter((item) => !!item)
  if (shown.length === 0) return null

  function position() {
    if (!button.current || !list.current) return
    const at = button.current.getBoundingClientRect()
    const fits = at.bottom + shown.length * itemHeight + 16 < innerHeight
    const onLeft = at.right < 220
    Object.assign(list.current.style, {
      top: fits ? `${at.bottom + 4}px` : 'auto',
      bottom: fits ? 'auto' : `${innerHeight - at.top + 4}px`,
      left: onLeft ? `${at.left}px` : 'auto',
      right: onLeft ? 'auto' : `${document.documentElement.clientWidth - at.right}px`,
    })
  }

  function onKeyDown(event: KeyboardEvent) {
    const buttons = [...(list.current?.children ?? [])] as HTMLElement[]
    const i = buttons.indexOf(document.activeElement as HTMLElement)
    const to = { ArrowDown: (i + 1) % buttons.length, ArrowUp: i - 1, Home: 0, End: -1 }[event.key]
    if (event.key === 'Tab') list.current?.hidePopover()
    if (to === undefined) return
    event.preventDefault()
    buttons.at(to)?.focus()
  }

  function select(item: MenuItem) {
    list.current?.hidePopover()
    button.current?.focus()
    Promise.resolve(item.onSelect()).catch(toastError)
  }

  return (
    <>
      <button
        ref={button}
        type="button"
        class="button quiet small square"
        aria-label={label}
        aria-haspopup="menu"
        aria-expanded={open}
        popovertarget={id}
        onClick={position}
      >
        <Icon name="more" />
      </button>
      <div
        ref={list}
        id={id}
        class="menu"
        popover="auto"
        role="menu"
        aria-label={label}
        onToggle={() => setOpen(!!list.current?.matches(':popover-open'))}
        onKeyDown={onKeyDown}
      >
        {shown.map((item, i) => (
          <button
            key={item.label}
            type="button"
            role="menuitem"
            autofocus={i === 0}
            class={item.danger ? 'bad' : undefined}
            onClick={() => select(item)}
          >
            {item.label}
          </button>
        ))}
      </div>
    </>
  )
}
