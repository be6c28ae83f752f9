import { useMemo } from 'preact/hooks'
import { api } from '../../api/client'
import { useLoad } from '../../api/hooks'
import type { Schema } from '../../api/schema'
import { href, type PageProps } from '../../lib/router'
import { Card, Code, Copy, Facts, Load, Page, Text } from '../../ui'
import { Differences } from './Differences'
import { formatName, indented } from './text'

/** Shows the schema that a record names by its ID or GUID. */
export function SchemaPage({ params: { id = '' } }: PageProps) {
  const query = useLoad(
    (signal) =>
      /^-?\d+$/.test(id)
        ? api('GET /schemas/ids/{id}', { path: { id }, signal })
        : api('GET /schemas/guids/{guid}', { path: { guid: id }, signal }),
    [id],
  )
  return (
    <Page title={`Schema ${id}`} crumbs={[['Schemas', href(['schemas'])]]}>
      <Load query={query}>
        {(schema) => (
          <Card>
            <SchemaView schema={schema} />
          </Card>
        )}
      </Load>
    </Page>
  )
}

/** Shows a schema's text, or how it differs from `base`. */
export function SchemaView({ schema, base }: { schema: Schema; base?: Schema }) {
  const text = useMemo(() => indented(schema), [schema])
  const references = schema.references?.map(({ name, subject, version }) => (
    <div key={name}>
      <Text value={name} />:{' '}
      <a href={href(['schemas', subject], { version })}>
        <Text value={subject} />, version {version}
      </a>
    </div>
  ))
  return (
    <>
      {base ? <Differences before={base} after={schema} /> : <Code label="Schema text" value={text} />}
      <div class="schema-facts">
        <Facts
          items={[['Format', formatName(schema.type)], ['ID', schema.id], ['GUID', schema.guid], references && ['References', references]]}
        />
        <Copy text={text} label="Copy schema" />
      </div>
    </>
  )
}
