import { useState } from 'preact/hooks'
import { api, save } from '../../api/client'
import { Button, Card, Checkbox, FormDialog, toast } from '../../ui'

const steps = {
  begin: {
    label: 'Replace CA',
    submit: 'Create new CA',
    text: 'The cluster creates a new CA. Clients keep working, and so does the old key, until you finish the replacement. If a node was stolen, evict it first.',
    force: 'Continue even if a node is offline. It gets the new key when it returns.',
    done: 'Created a new CA',
  },
  finish: {
    label: 'Finish replacement',
    submit: 'Retire old CA',
    text: 'Clients that do not trust the new CA, or have a certificate from the old one, can no longer connect. Reload the console afterwards, because its certificate changes.',
    force: 'Continue even if users or sites may be locked out.',
    done: 'Retired the old CA',
  },
  cancel: {
    label: 'Cancel replacement',
    submit: 'Discard new CA',
    text: 'The old CA stays. Client certificates from the new CA become invalid.',
    force: 'Continue even if sites may be locked out.',
    done: 'Discarded the new CA',
  },
}

type Step = keyof typeof steps

/** Replaces the cluster's CA, always with an overlap. */
export function Authority({ rotating, onChange }: { rotating: boolean; onChange: () => void }) {
  const [step, setStep] = useState<Step>()
  const offered: Step[] = rotating ? ['finish', 'cancel'] : ['begin']
  const description = rotating
    ? 'Two CAs are valid. Give every client both certificates, issue new client certificates under Users, and then finish.'
    : "The cluster's CA signs the certificates of nodes and users. It is for clients: do not install it in a browser."
  return (
    <Card title="Certificate authority" description={description}>
      <div class="inline">
        <Button icon="download" onClick={async () => save((await api('GET /ca')).pem, 'ca.pem')}>
          Download CA certificates
        </Button>
        {offered.map((s) => (
          <Button key={s} onClick={() => setStep(s)}>
            {steps[s].label}
          </Button>
        ))}
      </div>
      {step && <Rotate step={step} onChange={onChange} onClose={() => setStep(undefined)} />}
    </Card>
  )
}

function Rotate({ step, onChange, onClose }: { step: Step; onChange: () => void; onClose: () => void }) {
  const [force, setForce] = useState(false)
  const words = steps[step]
  async function rotate() {
    await api('POST /ca/rotation', { body: { step, force } }).finally(onChange)
    toast(words.done)
  }
  return (
    <FormDialog title={`${words.label}?`} submit={words.submit} danger={step !== 'begin'} onClose={onClose} onSubmit={rotate}>
      <p>{words.text}</p>
      <Checkbox label="Force" hint={words.force} checked={force} onChange={setForce} />
    </FormDialog>
  )
}
