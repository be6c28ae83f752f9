// The routes of an unclaimed machine. platform/appliance/setup has their other side.
import { ApiError, errorOf } from '../api/client'
import type { NewMachine, SelectedMachine } from '../api/schema'
import { toBase64 } from '../lib/bytes'
import { stored } from '../lib/store'

export interface EncryptionChoice {
  recovery_key: string
  tpm: boolean
}

export interface Order {
  machines: SelectedMachine[]
  mqtt: boolean
  encryption?: EncryptionChoice
  join?: { secret: string; address: string }
  site?: string
  password?: string
  files?: Record<string, string>
  restore?: boolean
  names?: string[]
  secret?: string
}

/** With kept, the machine has kept its settings in a factory reset. */
export type OwnMachine = NewMachine & { kept?: boolean }

export interface Progress {
  steps: string[]
  done: number
  detail?: string
  needs_backup?: boolean
  notes?: string[]
  site: string
  machines: string[]
  names?: string[]
  console: string
  recovery: string
  ca?: string
  clients?: Record<string, string>
}

/** Proves that this browser has sent the order, also after a reload or a power cut. */
export const token = stored('cairn.setup')

const silence = 'the machine does not respond. If it is still new, its time for the setup may have expired: switch it off and on again'

function call<T>(path: string, body?: object, onProgress?: (ratio: number) => void): Promise<T> {
  return new Promise((done, fail) => {
    const request = new XMLHttpRequest()
    request.open(body ? 'POST' : 'GET', `/setup/v1/${path}`)
    request.timeout = body ? 0 : 30_000 // a power cut closes no connection
    request.setRequestHeader('Authorization', `Bearer ${token.get()}`)
    request.setRequestHeader('Content-Type', body instanceof Blob ? 'application/octet-stream' : 'application/json')
    request.upload.onprogress = (event) => onProgress?.(event.loaded / (event.total || 1))
    request.onloadend = () => {
      if (request.status === 0) fail(new ApiError({ status: 0, code: 'unreachable', message: silence }))
      else if (request.status === 200) done(JSON.parse(request.responseText))
      else fail(errorOf(request.status, request.responseText))
    }
    request.send(body instanceof Blob ? body : JSON.stringify(body))
  })
}

export const setup = {
  machine: () => call<OwnMachine>('machine'),
  search: (address: string) => call<NewMachine[]>(`machines?${new URLSearchParams({ address })}`),
  blink: (machine: SelectedMachine) => call('machines/blink', machine),
  recoveryKey: () => call<EncryptionChoice>('recovery-key'),
  order(order: Order) {
    if (!token.get()) token.set(toBase64(crypto.getRandomValues(new Uint8Array(24))))
    return call('order', { ...order, time_ms: Date.now() })
  },
  progress: () => call<Progress>('progress'),
  upload: (file: File, onProgress: (ratio: number) => void) => call('backup', file, onProgress),
  restore: (options: { passphrase?: string; identity?: string; keep_expired?: boolean; skip?: boolean }) => call('restore', options),
  close: () => call('close', {}),
}

/** The machine decodes the bytes, because an editor may have saved the file as UTF-16. */
export const encode = async (file: File) => toBase64(new Uint8Array(await file.arrayBuffer()))
