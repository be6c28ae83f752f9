import { api } from '../../api/client'
import { useLoad } from '../../api/hooks'
import type { SecurityStatus } from '../../api/schema'
import { Button, Card, confirm, FormDialog, Load, toast } from '../../ui'
import { Plan, reportApplied } from './EnablePolicy'
import { inheritedLines } from './protection'

type Props = { status: SecurityStatus; admin: boolean; onChange: () => void; onEnd: () => void }

/** Shows the access that clients have kept from before an upgrade, and lets an admin decide about it. */
export function Inherited({ status, admin, onChange, onEnd }: Props) {
  const access = status.inherited
  const lines = inheritedLines(status)
  if (!access || lines.length === 0) return null
  const keep = () =>
    confirm({
      title: 'Keep this access?',
      body: 'Clients keep the access that they had before the upgrade, and it no longer counts as a problem. You can still end it later.',
      action: 'Keep access',
      run: async () => {
        await api('POST /security/access/confirm')
        toast('Confirmed the access')
        onChange()
      },
    })
  const actions = admin && (
    <>
      {!access.confirmed && (
        <Button small onClick={keep}>
          Confirm access
        </Button>
      )}
      <Button small icon="lock" onClick={onEnd}>
        End access
      </Button>
    </>
  )
  return (
    <Card
      title="Access from before the upgrade"
      description={access.confirmed ? 'An admin has confirmed this access.' : 'The cluster has kept it, so that no client was locked out.'}
      actions={actions}
    >
      {lines.map((line) => (
        <p key={line}>{line}</p>
      ))}
    </Card>
  )
}

/** Lists the clients that need the inherited access, and ends it. */
export function EndInherited({ onChange, onClose }: { onChange: () => void; onClose: () => void }) {
  const plan = useLoad((signal) => api('POST /security/access/end', { body: { dry_run: true }, signal }), [])
  const force = !!plan.data?.refused.length
  async function submit() {
    const change = await api('POST /security/access/end', { body: { force } })
    if (!change.applied) {
      plan.reload()
      throw new Error('nothing was changed, because the listed clients would now be refused')
    }
    reportApplied('Ended the access', change)
    onChange()
  }
  return (
    <FormDialog
      wide
      title="End the access from before the upgrade"
      submit={force ? 'End and disconnect' : 'End'}
      danger={force}
      disabled={plan.loading || !plan.data}
      onClose={onClose}
      onSubmit={submit}
    >
      <p>
        Clients on other machines will need TLS, a login and an ACL. To keep a protocol open, first set <b>anonymous</b> on all nodes. The
        list does not cover HTTP clients, such as Prometheus.
      </p>
      <Load query={plan}>{(change) => <Plan subject="The change" change={change} />}</Load>
    </FormDialog>
  )
}
