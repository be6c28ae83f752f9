import assert from 'node:assert/strict'
import { test } from './harness'
import { createTopic, firstMs, produce, rowsStartWith } from './kafka'
import { markup, staysText } from './markup'
import type { Tester } from './tester'

const reading = (...more: object[]) =>
  JSON.stringify({ type: 'record', name: 'Reading', fields: [{ name: 'celsius', type: 'int' }, { name: 'note', type: 'string' }, ...more] })

const register = (t: Tester, subject: string, schema: string, type = 'AVRO') =>
  t.api('POST', `/schemas/subjects/${encodeURIComponent(subject)}/versions`, { type, schema })

/** Encodes a Reading with Confluent's prefix. The number must be below 64, and the note shorter than 8,192 bytes. */
function encoded(id: number, celsius: number, note: string) {
  const text = Buffer.from(note)
  const length = text.length < 64 ? [2 * text.length] : [((2 * text.length) & 127) | 128, text.length >> 6]
  return { base64: Buffer.from([0, 0, 0, id >> 8, id & 255, 2 * celsius, ...length, ...text]).toString('base64') }
}

test('schemas: the page says how to turn the registry on', async (t) => {
  await t.open('/schemas')
  await t.see('--schema-registry-listen :8081')
  assert.equal(await t.button('Register schema').count(), 0)
})

test('schemas: register, compare and delete versions, whose text stays text', async (t) => {
  t.allow(404, 409) // a refresh can overtake the deletion
  await t.withServices()
  const subject = `a/b?${markup}`
  await t.open('/schemas')
  await t.button('Register schema').click()
  await t.field('Subject').fill(subject)
  await t.field('Schema').fill(reading())
  await t.submit('Register')
  await staysText(t.page.locator('h1'))
  await t.button('New version').click()
  await t.field('Schema').fill(reading({ name: 'humidity', type: 'int', doc: markup }))
  await t.button('Register').click()
  await t.page.getByRole('alert').filter({ hasText: 'humidity' }).waitFor()
  await t.check('schema-refused')
  await t.field('Schema').fill(reading({ name: 'humidity', type: 'int', doc: markup, default: 0 }))
  await t.submit('Register')
  await staysText(t.field('Schema text'))
  await t.field('Compare with').selectOption('1')
  await t.page.reload()
  await t.see('From version 1 to 2: 6 lines added, 0 removed')
  await staysText(t.page.locator('ins'))
  await t.check('schema-differences')
  await t.button(/^Show \d+ unchanged lines$/).click()
  await t.see('"Reading"')

  await t.choose('Subject actions', 'Change compatibility')
  await t.field('Level').selectOption('FULL_TRANSITIVE')
  await t.submit('Save')
  await t.see('Compatibility: Full transitive')
  await t.button('Delete version 2').click()
  await t.submit('Delete')
  await rowsStartWith(t, 'Versions', /^Version 2 Deleted/, /^Version 1 \d/)
  await t.choose('Subject actions', 'Delete subject')
  await t.submit('Delete')
  await t.field('Show deleted').check()
  await staysText(t.row('Deleted'))
  await t.row('Deleted').getByRole('link').click()
  await t.choose('Subject actions', 'Delete permanently')
  await t.field(/^Type .* to confirm$/).fill(subject)
  await t.submit('Delete permanently')
  await assert.rejects(t.api('GET', `/schemas/subjects/${encodeURIComponent(subject)}`), /: 404 /)
})

test('schemas: a new version keeps its references, and ACLs hide subjects', async (t) => {
  await t.withServices()
  await register(t, 'unit', 'syntax = "proto3"; message Unit { string name = 1; }', 'PROTOBUF')
  await register(t, 'alerts-value', '{"type":"object"}', 'JSON')
  await t.open('/schemas')
  await t.button('Register schema').click()
  await t.field('Subject').fill('flows-value')
  await t.field('Format').selectOption('PROTOBUF')
  await t.field('Schema').fill('syntax = "proto3"; import "unit.proto"; message Flow { int32 rate = 1; Unit unit = 2; }')
  await t.button('Add reference').click()
  await t.field('Imported name').fill('unit.proto')
  await t.field('From subject').fill('unit')
  await t.check('schema-register')
  await t.submit('Register')
  await t.button('New version').click()
  await t.field('Schema').fill((await t.field('Schema').inputValue()).replace('int32', 'int64'))
  await t.submit('Register')
  await t.field('Compare with').selectOption('1')
  await t.page.locator('del', { hasText: 'int32 rate' }).waitFor()
  await t.check('schema-protobuf')
  await t.link('unit, version 1').click()
  await t.see('message Unit')
  await t.open('/schemas')
  await t.row(/flows-value\s*Protobuf\s*Backward\s*2/).waitFor()
  await t.check('schemas')
  await t.open('/schemas', { user: 'alice' })
  await t.see('No schemas to show')
  await t.api('POST', '/acls', { acls: [{ principal: 'alice', operation: 'read', resource_type: 'topic', resource_name: 'flows' }] })
  t.allow(403)
  await t.open('/schemas/flows-value', { user: 'alice' })
  await t.link('unit, version 1').click()
  await t.see('message Unit')
})

test('schemas: records are decoded to browse, search, follow and plot', async (t) => {
  await t.withServices()
  const { id } = await register(t, 'kilns-value', reading())
  await createTopic(t, 'kilns')
  const values = [
    encoded(id, 21, markup),
    encoded(id, 40, `${'long '.repeat(400)}the end`),
    encoded(9999, 1, 'lost'),
    encoded(id, 59, 'hot'),
  ]
  await produce(
    t,
    'kilns',
    values.map((value, i) => ({ value, timestamp_ms: firstMs + 1000 * i })),
  )
  await t.open('/topics/kilns')
  await rowsStartWith(t, 'Records', /"celsius":59/, /Not decoded 00 00 00 27 0f 02 08/)
  await t.row('Not decoded').getByRole('button', { name: 'Details' }).click()
  await t.see(/9999: not found in the schema registry/)
  await t.row('"celsius":21').getByRole('button', { name: 'Details' }).click()
  await staysText(t.page.locator('pre'))
  await t.check('records-decoded')
  await t.field('Search').fill('"celsius":40')
  await t.see('1 match in 4 records')
  await t.button('Details').click()
  await t.see(/the end"/)
  await t.link(`Avro, ID ${id}`).click()
  await t.see('"name": "Reading"')
  await t.check('schema')

  await t.open('/topics/kilns/plot')
  await t.see(/^3 values · min 21 · mean 40 · max 59/)
  await t.see('1 of the newest 4 records cannot be decoded')
  await t.check('plot-decoded')

  await t.open('/topics/kilns?start=live')
  await t.see(/^Live$/)
  await produce(t, 'kilns', [{ value: encoded(id, 7, 'cold') }])
  await rowsStartWith(t, 'Records', /"celsius":7/)
  await t.button('Export').click()
  await t.field('Format').selectOption('csv')
  assert.match(await t.download(() => t.submit('Download')), /,59,hot/)
  await t.field('Decode').uncheck()
  await rowsStartWith(t, 'Records', /00 00 00|\\x00\\x00/)
})

test("schemas: a transform's form offers the steps decode and encode", async (t) => {
  await t.withServices()
  const { id } = await register(t, 'dryers-value', reading())
  await createTopic(t, 'dryers')
  await produce(t, 'dryers', [{ value: encoded(id, 33, 'damp') }])
  await t.open('/transforms')
  await t.button('Create transform').first().click()
  await t.field('Input topic').fill('dryers')
  await t.button('Add decode step').click()
  await t.button('Preview').click()
  await t.see('"celsius":33')
  await t.button('Add encode step').click()
  await t.gone('"celsius":33')
  await t.field('Steps').fill((await t.field('Steps').inputValue()).replace('NAME', 'dryers'))
  await t.button('Preview').click()
  await t
    .row(/\\x00\\x00|00 00 00/)
    .first()
    .waitFor()
})

test('schemas: a chosen message decodes values without a prefix', async (t) => {
  t.allow(400) // until the message is named
  await t.withServices()
  await register(t, 'scales', 'syntax = "proto3"; message Hello { string name = 1; } message Weight { int32 grams = 1; }', 'PROTOBUF')
  await createTopic(t, 'scales')
  await produce(
    t,
    'scales',
    [17, 42].map((grams) => ({ key: { text: 'scale' }, value: { base64: Buffer.from([8, grams]).toString('base64') } })),
  )
  await t.open('/topics/scales')
  await t.field('Schema').selectOption('scales')
  await t.field('Protobuf message').fill('Weight')
  await rowsStartWith(t, 'Records', /"grams":42/, /"grams":17/)
  await t.check('records-schema')
  await t.open('/topics/scales/plot?schema=scales&schema-message=Weight')
  await t.see(/^2 values · min 17/)
  await t.link('Summarize').click()
  await rowsStartWith(t, 'Summary', /^scale 2 17 42 29\.5 59/)
  await t.see('--schema scales --schema-message Weight')
  await t.check('summary-schema')
})
