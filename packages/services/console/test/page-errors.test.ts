// An error on a page names the fields and buttons of the console. The HTTP interface keeps the words of the commands.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { schemaClients } from '@odradek/server/console'
import { startConsole } from '@odradek/testkit/console'
import { type EmbeddedKafka, Kafka, startKafka } from 'odradek'

let kafka: EmbeddedKafka
let client: Kafka
let shown: Awaited<ReturnType<typeof startConsole>>
before(async () => {
  kafka = await startKafka({ schemaRegistry: true, topics: ['orders'] })
  client = new Kafka({ brokers: kafka.bootstrapServers })
  shown = await startConsole(client, schemaClients({ url: kafka.schemaRegistryUrl }))
})
after(async () => {
  await shown[Symbol.asyncDispose]()
  await client.close()
  await kafka.close()
})

const readFailure = (page: string) => /data-failure>(.*?)<\/p>/s.exec(page)?.[1]

test('the menu leads to the nodes, and marks them on the pages of their tasks', async () => {
  assert.match(await shown.page('/topics'), /<nav aria-label="Main">.*<a href="\/nodes">Nodes<\/a>/)

  for (const path of ['/nodes', '/reassignments', '/nodes/may-stop?node=1']) {
    assert.match(await shown.page(path), /<a href="\/nodes" aria-current="page">Nodes</, path)
  }
})

test('a wrong or empty field is reported by its label', async () => {
  assert.equal(readFailure(await shown.page('/nodes/replicas?factor=')), 'Fill in Replicas')
  assert.equal(
    readFailure(await shown.page('/nodes/replicas?factor=1&minIsr=two')),
    'Minimum ISR must be a whole number from 0 upward, not two'
  )
})

test('a refused task names its remedy in the console', async () => {
  assert.equal(
    readFailure(await shown.page('/nodes/replicas?factor=3')),
    '3 replicas need 3 brokers that are running and accept replicas, and the cluster has 1: add a node as described on the Nodes page'
  )
})

test("the registry's refusal has its reason, without the request and the status code", async () => {
  const form = { subject: 'orders-value', schemaType: 'AVRO', schema: '{"type":"nothing"}', confirmed: 'true' }
  const failure = readFailure(await shown.submit('/new-schema', form)) ?? ''

  assert.match(failure, /^The schema registry says: .*nothing/)
  assert.doesNotMatch(failure, /POST|422|REGISTRY_REFUSED/)
})

test('a schema with a syntax error is reported as invalid, as a first version and as a later one', async () => {
  const preview = () => shown.submit('/new-schema', { subject: 'typed', schema: '{"type":' })
  assert.match(await preview(), /<strong>The schema is not valid\./)
  await shown.submit('/new-schema', { subject: 'typed', schema: '"int"', confirmed: 'true' })
  assert.match(await preview(), /<strong>The schema is not valid\./)
  assert.match(
    await shown.submit('/new-schema', { subject: 'typed', schema: '"string"' }),
    /<strong>It is not compatible/
  )
})

test('an empty retention is refused before any confirmation', async () => {
  await client.producer().send('orders', { value: 'kept' })
  for (const name of ['retention.ms', 'retention.bytes']) {
    const page = await shown.submit('/topics/orders/settings', { name, value: ' ' })
    assert.match(readFailure(page) ?? page, /needs a value/)
  }
})
