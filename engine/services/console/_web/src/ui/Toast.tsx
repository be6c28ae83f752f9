import { capitalize } from '../lib/format'
import { Store, useStore } from '../lib/store'
import { visible } from '../lib/text'
import { Icon } from './Icon'

interface Message {
  id: number
  text: string
  failed: boolean
}

const messages = new Store<Message[]>([])
let lastID = 0

const dismiss = (id: number) => messages.set(messages.value.filter((m) => m.id !== id))

function show(text: string, failed: boolean) {
  const id = ++lastID
  messages.set([...messages.value.filter((m) => m.text !== text).slice(-2), { id, text, failed }])
  if (!failed) setTimeout(() => dismiss(id), 4000)
}

export const messageOf = (error: unknown) => capitalize(error instanceof Error ? error.message : String(error))

export const toast = (text: string) => show(text, false)

/** Shows an error until the user dismisses it. */
export const toastError = (error: unknown) => show(messageOf(error), true)

export function Toasts() {
  return (
    <div class="toasts" role="status">
      {useStore(messages).map(({ id, text, failed }) => (
        <div key={id} class={failed ? 'toast failed' : 'toast'}>
          <Icon name={failed ? 'alert' : 'ok'} />
          <span>{visible(text)}</span>
          {failed && (
            <button type="button" class="button quiet small square" aria-label="Dismiss" onClick={() => dismiss(id)}>
              <Icon name="close" />
            </button>
          )}
        </div>
      ))}
    </div>
  )
}
