// Schemas, records by their schema and a failing connector, in a browser of a phone's width.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { schemaClients } from '@odradek/server/console'
import { Browser, program } from '@odradek/testkit/browser'
import { startConsole } from '@odradek/testkit/console'
import { Kafka, startKafka } from 'odradek'
import { startWorker } from './support/worker.ts'

const total = {
  name: 'total',
  doc: '<b>net</b>',
  type: { type: 'bytes', logicalType: 'decimal', precision: 10, scale: 2 }
}
const order = (...more: object[]) => JSON.stringify({ type: 'record', name: 'Order', fields: [total, ...more] })

function steps(browser: Browser) {
  const find = (selector: string, test: string) =>
    `[...document.querySelectorAll('${selector}')].find((one) => one.checkVisibility() && ${test})`
  const use = async (element: string, step: string) => {
    await browser.until(`document.readyState === 'complete' && ${element} !== undefined`)
    await browser.evaluate(`void (${element}${step})`)
  }
  return {
    click: (text: string) => use(find('a, button, summary', `one.textContent === '${text}'`), '.click()'),
    type: (name: string, text: string) =>
      use(find('[name]', `one.name === '${name}'`), `.value = ${JSON.stringify(text)}`),
    async sees(text: string) {
      await use(find('main', `one.innerText.includes(${JSON.stringify(text)})`), '')
      assert.equal(await browser.evaluate('document.documentElement.scrollWidth <= innerWidth'), true, text)
    }
  }
}

test('a schema is registered, evolved, used and deleted, and a connector reports the record that it fails at', {
  skip: program === undefined && 'no Chromium is installed',
  timeout: 240_000
}, async () => {
  await using stack = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'odradek-browser-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true, maxRetries: 10 }))
  const kafka = stack.use(await startKafka({ schemaRegistry: true, topics: ['orders'] }))
  const client = stack.use(new Kafka({ brokers: kafka.bootstrapServers }))
  const worker = stack.use(await startWorker(client, folder))
  const shown = stack.use(
    await startConsole(client, { ...schemaClients({ url: kafka.schemaRegistryUrl }), connectUrl: worker.url })
  )
  const browser = stack.adopt(await Browser.open(folder), (opened) => opened.close())
  await browser.call('Emulation.setDeviceMetricsOverride', {
    width: 390,
    height: 844,
    deviceScaleFactor: 1,
    mobile: false
  })
  const { click, type, sees } = steps(browser)

  await browser.goTo(`${shown.url}/schemas`)
  await click('Register a schema…')
  await type('subject', 'orders-value')
  await type('schema', order())
  await click('Preview')
  await sees('This is the first version')
  await click('Register')
  await click('New version…')
  await type('schema', order({ name: 'note', type: 'string' }))
  await click('Register')
  await sees('not compatible at the level BACKWARD')
  await type('schema', order({ name: 'note', type: 'string', default: '' }))
  await click('Register')
  await click('Set the level')
  await sees('<b>net</b>')
  await type('level', 'FULL')
  await click('Set')
  await sees('Compatibility\nFULL')

  const sink = { 'connector.class': 'FileStreamSink', 'value.converter': 'org.apache.kafka.connect.json.JsonConverter' }
  await shown.submit('/connectors', { ...sink, name: 'sink', topics: 'orders', file: join(folder, 'out') })
  await browser.goTo(`${shown.url}/connectors/sink`)
  await type('topics', 'typed')
  await shown.submit('/topics/orders/records', { key: 'o-1', value: '{"total":12.5}' })
  await sees('Task 0 has failed')
  assert.equal(await browser.evaluate('document.querySelector("[name=topics]").value'), 'typed')
  await click('offset 0 of orders-0')
  await sees('12.50')

  await click('Records')
  await sees('Follow live')
  assert.ok(Number(await browser.evaluate('document.querySelector("#records").getBoundingClientRect().top')) < 320)
  await click('Send a record')
  await sees('written by version 2')
  await click('Send')
  await browser.until("location.pathname === '/topics/orders/records/0/1'")
  await sees('Avro, schema 2')

  await browser.goTo(`${shown.url}/schemas/orders-value`)
  await click('Delete version 2…')
  await click('Delete')
  await sees('Delete version 1')
  await click('Delete the subject…')
  await click('Delete')
  await sees('The registry has no subjects')
})
