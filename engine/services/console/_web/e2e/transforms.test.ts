import assert from 'node:assert/strict'
import { test } from './harness'
import { createTopic, firstMs, produce } from './kafka'
import type { Tester } from './tester'

const stat = (t: Tester, text: RegExp) => t.page.locator('.stats > div', { hasText: text }).waitFor()

test('transforms: preview, create, see anomalies and errors, edit, pause and delete', async (t) => {
  t.allow(400, 404)
  const name = t.unique('unusual')
  const input = t.unique('boilers')
  await createTopic(t, input)
  const reading = (i: number, temperature: unknown) => ({
    timestamp_ms: firstMs + 5000 * i,
    key: { text: 'boiler' },
    value: { text: JSON.stringify({ temperature }) },
  })
  const spikes: Record<number, unknown> = { 200: 75, 300: '<b>broken</b>', 400: 41 }
  await produce(
    t,
    input,
    Array.from({ length: 500 }, (_, i) => reading(i, spikes[i] ?? Math.round(600 + 30 * Math.sin(i / 6)) / 10)),
  )

  await t.open('/transforms')
  await t.button('Create transform').click()
  await t.field('Name').fill(name)
  await t.field('Input topic').fill(input)
  await t.field('Output topic').fill(`${input}-marked`)
  await t.field('Steps').fill('[[step]]\ntype = "anomaly"\nfeild = "temperature"')
  await t.button('Preview').click()
  await t.see(/unknown setting "feild"/)
  await t.field('Steps').fill('')
  await t.button('Add anomaly step').click()
  await t.until('the step is added', async () => (await t.field('Steps').inputValue()).includes('field = "temperature"'))
  await t.button('Preview').click()
  await t.see('Read 500 records · 499 results · 2 marked as anomalous · 1 error')
  await t.check('transform-create')
  await t.submit('Create')

  await stat(t, /^Written499$/)
  await stat(t, /^Lag0$/)
  await t.see(/field \.temperature is not a number: "<b>broken<\/b>"/)
  await t.see(/2 anomalous values among 499 values/)
  assert.equal(await t.field('Key').inputValue(), 'boiler')
  await t.page.locator('figcaption', { hasText: 'Anomaly 41' }).waitFor()
  await t.see(/1 record was written to its dead letter topic/)
  await t.check('transform')
  await t.button('Acknowledge').click()
  await t.button('Acknowledge').waitFor({ state: 'detached' })

  await t.button('Pause').click()
  await t.see('Paused')
  await produce(t, input, [reading(500, 60), reading(501, 61)])
  await stat(t, /^Lag2$/)
  await t.button('Edit').click()
  await t.field('Steps').fill(`${await t.field('Steps').inputValue()}\n[[step]]\ntype = "jq"\nexpr = 'select(.temperature > 60)'`)
  await t.submit('Save')
  await t.button('Resume').click()
  await stat(t, /^Read5021 filtered$/)

  t.allow(403)
  await t.open(`/transforms/${name}`, { user: 'viewer' })
  await t.see('anomaly, jq')
  await t.see('Access denied') // to the records
  assert.equal(await t.button('Edit').count(), 0)
  await t.api('DELETE', `/transforms/${name}`)
})

test('transforms: upload, replace and delete a model', async (t) => {
  t.allow(400, 404, 409)
  const model = t.unique('wear')
  const name = t.unique('scoring')
  const file = '../../connectors/transform/onnx/testdata/ridge.onnx'
  const choose = (action: string) => t.choose(`Actions for model ${model}`, action)
  await t.open('/transforms')
  await t.button('Upload model').click()
  await t.field('Name').fill(model)
  await t.field('ONNX file').setInputFiles({ name: 'model.pkl', mimeType: 'application/octet-stream', buffer: Buffer.from([0x80, 4]) })
  await t.button('Upload').click()
  await t.see(/a Python pickle/)
  await t.field('ONNX file').setInputFiles(file)
  await t.submit('Upload')
  await createTopic(t, name)
  const steps = `[[step]]\ntype = "model"\nmodel = "${model}"\nvector = "x"`
  await t.api('POST', '/transforms', { name, from: name, to: `${name}-out`, steps })
  await choose('Replace')
  await t.field('ONNX file').setInputFiles(file)
  await t.submit('Replace')
  await t.see(`Uploaded version 2 of model ${model}`)
  await t.link(name).waitFor()
  await t.check('transforms')

  await t.link(name).click()
  await t.choose('More actions', 'Delete')
  await t.field(`Type ${name} to confirm`).fill(name)
  await t.submit('Delete transform')
  await choose('Delete')
  await t.submit('Delete model')
  await t.see(`Deleted model ${model}`)
})

test('transforms: a bare jq expression that fails on every record needs attention', async (t) => {
  t.allow(404)
  await createTopic(t, 'texts')
  await produce(t, 'texts', [{ value: { text: '{"level":"high"}' } }, { value: { text: '{"level":"low"}' } }])
  await t.open('/transforms')
  await t.button('Create transform').click()
  await t.field('Name').fill('doubled')
  await t.field('Input topic').fill('texts')
  await t.field('Output topic').fill('texts-doubled')
  await t.field('Steps').fill('{level: (.level - 1)}')
  await t.button('Preview').click()
  await t.see('Read 2 records · 0 results · 2 errors')
  await t.submit('Create')
  await t.see('Needs attention')
  await t.open('/transforms')
  await t.row('doubled').getByText('Needs attention').waitFor()
  assert.equal(await t.row('doubled').getByText('Running').count(), 0)
  await t.check('transforms-attention')
  await t.api('DELETE', '/transforms/doubled')
})
