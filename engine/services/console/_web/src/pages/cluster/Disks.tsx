// The disks of a machine that runs cairn's image, and moves of its system or data to another disk.
import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import { useQuery } from '../../api/hooks'
import type { ApplianceDisk, ApplianceMove } from '../../api/schema'
import { bytes } from '../../lib/format'
import { Badge, Card, Empty, FormDialog, Load, Menu, Notice, Table, Text, TextField, toast } from '../../ui'

type Choice = { purpose: ApplianceMove['purpose']; disk: ApplianceDisk }

export function Disks() {
  const disks = useQuery('GET /appliance/disks', {}, 5000)
  const [choice, setChoice] = useState<Choice>()
  const move = disks.data?.move
  const moving = move?.state === 'copying' || move?.state === 'waiting'
  const actions = (disk: ApplianceDisk) =>
    !moving &&
    !disk.system &&
    !disk.data && (
      <Menu
        label={`Actions for ${disk.name}`}
        items={[
          { label: 'Install on this disk', onSelect: () => setChoice({ purpose: 'install', disk }) },
          { label: 'Use as data disk', onSelect: () => setChoice({ purpose: 'data', disk }) },
        ]}
      />
    )
  return (
    <>
      {move && <Progress move={move} />}
      <Load query={disks}>
        {(data) => (
          <Card flush>
            <Table
              label="Disks"
              rows={data.disks}
              rowKey={(disk) => disk.name}
              empty={<Empty title="No disks" />}
              columns={[
                { title: 'Device', cell: (disk) => <Text value={disk.name} /> },
                { title: 'Model', cell: (disk) => <Text value={disk.model || disk.bus} /> },
                { title: 'Serial number', wide: true, cell: (disk) => <Text value={disk.serial} /> },
                { title: 'Size', numeric: true, cell: (disk) => bytes(disk.bytes) },
                {
                  title: 'In use',
                  cell: (disk) => (
                    <span class="inline">
                      {disk.system && <Badge tone="ok">System</Badge>}
                      {disk.data && <Badge tone="ok">Data</Badge>}
                    </span>
                  ),
                },
                { title: 'Holds', grow: true, cell: (disk) => <Text value={disk.holds} /> },
                { title: 'Actions', actions: true, cell: actions },
              ]}
            />
          </Card>
        )}
      </Load>
      {choice && <Move {...choice} onStart={disks.reload} onClose={() => setChoice(undefined)} />}
    </>
  )
}

function Progress({ move }: { move: ApplianceMove }) {
  const what = move.purpose === 'install' ? 'The installation' : 'The move of the data'
  const disk = <Text value={move.disk} />
  switch (move.state) {
    case 'failed':
      return (
        <Notice tone="warn" title={`${what} failed`}>
          <Text value={move.error ?? ''} />
        </Notice>
      )
    case 'done':
      return <Notice title={`${what} is done`}>{disk}</Notice>
    case 'waiting':
      return <Notice title={`${what} waits until the cluster can keep working without this machine`}>{disk}</Notice>
    default:
      return (
        <Notice title={`${what} is running`}>
          {disk} <progress aria-label="Copy" max={100} value={move.percent ?? 0} />
        </Notice>
      )
  }
}

function Move({ purpose, disk, onStart, onClose }: Choice & { onStart: () => void; onClose: () => void }) {
  const [typed, setTyped] = useState('')
  const erase = disk.erase_code
  async function start() {
    // The erase code ties the request to the disk that was shown, whatever its device name is by now.
    await api('POST /appliance/disks/move', { body: { purpose, disk: disk.name, erase } })
    toast('The copy has started')
    onStart()
  }
  return (
    <FormDialog
      title={purpose === 'install' ? `Install on ${disk.name}?` : `Move the data to ${disk.name}?`}
      submit={erase ? 'Erase and copy' : 'Copy'}
      danger={!!erase}
      disabled={!!erase && typed.trim() !== disk.name}
      onClose={onClose}
      onSubmit={start}
    >
      <p>
        <Text value={[disk.model, bytes(disk.bytes), disk.serial].filter(Boolean).join(', ')} />
      </p>
      <p>
        The node keeps serving during the copy, and stops for the last changes.{' '}
        {purpose === 'install'
          ? 'The machine then reboots from this disk, and the old disk can no longer start this node.'
          : 'From then on, the node does not start without this disk.'}
      </p>
      {erase && (
        <>
          <Notice tone="warn" title="Everything on this disk is erased">
            It holds <Text value={disk.holds} />.
          </Notice>
          <TextField label={`Type ${disk.name} to confirm`} mono value={typed} onInput={setTyped} />
        </>
      )}
    </FormDialog>
  )
}
