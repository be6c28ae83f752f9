import { useState } from 'preact/hooks'
import { api } from '../../api/client'
import { siteName } from '../../lib/site'
import { useStore } from '../../lib/store'
import { Button, FormDialog, TextField } from '../../ui'

/** A button that lets an admin name the site. */
export function SiteNameButton() {
  const current = useStore(siteName)
  const [typed, setTyped] = useState<string>()
  const save = async () => siteName.set((await api('PUT /site', { body: { name: typed ?? '' } })).name)
  return (
    <>
      <Button icon="edit" onClick={() => setTyped(current)}>
        {current ? 'Rename site' : 'Name this site'}
      </Button>
      {typed !== undefined && (
        <FormDialog title="Site name" submit="Save" onClose={() => setTyped(undefined)} onSubmit={save}>
          <TextField
            label="Name"
            placeholder="Plant Linz"
            maxLength={64}
            hint="Every node's console shows it in the header and the page title. Leave it empty to remove it."
            value={typed}
            onInput={setTyped}
          />
        </FormDialog>
      )}
    </>
  )
}
