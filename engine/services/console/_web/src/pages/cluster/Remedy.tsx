import { type RouteName, text } from '../../api/client'
import type { Finding } from '../../api/schema'
import { capitalize } from '../../lib/format'
import { useSession } from '../../lib/session'
import { Button, toast } from '../../ui'

/** Shows a finding's link, and to an admin its button. */
export function Remedy({ finding, onDone }: { finding: Finding; onDone: () => void }) {
  const { admin } = useSession()
  const { page, action, path } = finding.remedy ?? {}
  if (!page) return null
  const run = async () => {
    await text(`POST ${path}` as RouteName, {})
    toast(`${capitalize(action ?? '')}: done`)
    onDone()
  }
  return (
    <span class="remedy">
      {admin && action && path && (
        <Button small label={`${capitalize(action)} ${finding.subject}`} onClick={run}>
          {capitalize(action)}
        </Button>
      )}
      <a href={`#${page}`} aria-label={`Details of ${finding.subject}`}>
        Details
      </a>
    </span>
  )
}

/** Leaves out the clause that gives the command for the button's action. */
export const withoutCommand = ({ text, remedy }: Finding) =>
  remedy?.action ? text.replace(/; `cairn [^`]*` (clears this finding|starts it)$/, '') : text
