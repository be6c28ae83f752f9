import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import { useQuery } from '../../api/hooks'
import type { NodeEncryption } from '../../api/schema'
import { useSession } from '../../lib/session'
import { Badge, Button, Card, confirm, Notice } from '../../ui'
import { FinishEncryption } from './Conversion'

function describe({ cipher, unlocked_by, tpm }: NodeEncryption): string {
  if (!cipher) return 'is not encrypted'
  const ways = [...unlocked_by.map((node) => `node ${node}`), ...(tpm ? ['its TPM'] : [])]
  return `unlocks with ${ways.join(' or ') || 'the recovery key only'}`
}

/** Shows nothing in a cluster without encryption. */
export function Encryption({ onlyEvictions }: { onlyEvictions?: boolean }) {
  const { data, reload } = useQuery('GET /cluster/encryption', {}, 10_000)
  const { admin } = useSession()
  const [finishing, setFinishing] = useState(false)
  const forget = (id: number) =>
    confirm({
      title: `Is the machine of node ${id} erased?`,
      body: 'A removed machine can still unlock a stolen one. Reset it or destroy its disk before you confirm.',
      action: 'Confirm erasure',
      typed: String(id),
      run: () => api('DELETE /cluster/encryption/{id}', { path: { id } }).then(reload),
    })
  function forgetButton(pending: number[]) {
    const removed = pending.find((id) => !data?.nodes.some((n) => n.node === id))
    return (
      admin &&
      removed !== undefined && (
        <Button small label={`Confirm erasure of node ${removed}`} onClick={() => forget(removed)}>
          Confirm erasure
        </Button>
      )
    )
  }
  const finish = admin && data?.old_join_secret && data.nodes.every((n) => n.cipher) && (
    <Button onClick={() => setFinishing(true)}>Finish encryption</Button>
  )
  return (
    <>
      {data?.revocations.map(({ node, pending }) => (
        <Notice key={node} tone="warn" action={forgetButton(pending)}>
          The eviction of node {node} is incomplete until these nodes are online and have deleted their unlock keys: {pending.join(', ')}.
        </Notice>
      ))}
      {!onlyEvictions && data?.nodes.some((n) => n.cipher) && (
        <Card title="Encryption" actions={finish}>
          <ul class="steps">
            {data.nodes.map((n) => (
              <li key={n.node}>
                Node {n.node} {describe(n)}. {n.locked && <Badge tone="bad">Locked</Badge>}
              </li>
            ))}
          </ul>
        </Card>
      )}
      {finishing && data && (
        <FinishEncryption
          status={data}
          onClose={() => {
            setFinishing(false)
            reload()
          }}
        />
      )}
    </>
  )
}
