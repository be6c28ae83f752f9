import { useQuery } from '../../api/hooks'
import type { NodeEncryption } from '../../api/schema'
import { Badge, Card, Notice } from '../../ui'

function describe({ cipher, unlocked_by, tpm }: NodeEncryption): string {
  if (!cipher) return 'is not encrypted'
  const ways = [...unlocked_by.map((node) => `node ${node}`), ...(tpm ? ['its TPM'] : [])]
  return `unlocks with ${ways.join(' or ') || 'the recovery key only'}`
}

/** Shows nothing in a cluster without encryption. */
export function Encryption({ onlyEvictions }: { onlyEvictions?: boolean }) {
  const { data } = useQuery('GET /cluster/encryption', {}, 10_000)
  return (
    <>
      {data?.revocations.map(({ node, pending }) => (
        <Notice key={node} tone="warn">
          The eviction of node {node} is incomplete until these nodes are online and have deleted their unlock keys: {pending.join(', ')}.
        </Notice>
      ))}
      {!onlyEvictions && data?.nodes.some((n) => n.cipher) && (
        <Card title="Encryption">
          <ul class="steps">
            {data.nodes.map((n) => (
              <li key={n.node}>
                Node {n.node} {describe(n)}. {n.locked && <Badge tone="bad">Locked</Badge>}
              </li>
            ))}
          </ul>
        </Card>
      )}
    </>
  )
}
