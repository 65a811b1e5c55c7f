// Records are restored with their schemas, or the restore stops before writing.
import assert from 'node:assert/strict'
import { Registry } from '@odradek/registry-server'
import { frame } from '@odradek/schema-registry/wire-format'
import { type Fixture, scenario } from '../../packages/services/backup/test/support/restore-fixture.ts'
// A simulation cannot wait for these modules to load.
import '@odradek/schema-registry'
import '../../packages/services/registry-server/src/formats/avro.ts'

const record = (name: string, type = 'int') => JSON.stringify({ type: 'record', name, fields: [{ name: 'n', type }] })
const ORDERS = { topics: ['orders'] }

function openRegistry({ kafka, operator }: Fixture) {
  const registry = new Registry({ kafka, world: operator.world })
  const headers = { 'content-type': 'application/json' }
  const call = async (method: string, url: string, body?: object) => {
    const response = await registry.handle({ method, url, headers, body: JSON.stringify(body) })
    assert.equal(response.status, 200, response.body)
    return JSON.parse(response.body)
  }
  const register = async (subject: string, schema: string, references?: object[]) =>
    (await call('POST', `/subjects/${subject}/versions`, { schema, references })).id
  return { call, register, [Symbol.asyncDispose]: () => registry.close() }
}

/** `orders` and `retries` use schema 2, which refers to schema 1. `binary` only looks as if it did. */
async function backUpAndReplace(site: Fixture): Promise<void> {
  {
    await using registry = openRegistry(site)
    await registry.register('money', record('Money'))
    await registry.register('orders-value', record('Order', 'Money'), [{ name: 'Money', subject: 'money', version: 1 }])
  }
  for (const [topic, payload] of Object.entries({ orders: [2], retries: [2], binary: [2, 3, 4] })) {
    await site.create(topic)
    await site.kafka.producer().send(topic, { value: frame(2, [Buffer.from(payload)]) })
  }
  await site.backUp()
  await site.replaceCluster()
}

scenario(
  'a restored copy brings its schemas into a running registry, and a full restore can follow',
  {},
  async (site) => {
    await backUpAndReplace(site)
    await using registry = openRegistry(site)
    assert.deepEqual(await registry.call('GET', '/subjects'), [])

    await site.restore({ ...ORDERS, newName: 'copy' })
    assert.equal(await registry.register('new', record('New')), 3)
    await site.restore()
    assert.deepEqual(await registry.call('GET', '/subjects'), ['money', 'new', 'orders-value'])
  }
)

scenario('a registry that has some of the schemas gets the others', {}, async (site) => {
  await backUpAndReplace(site)
  await using registry = openRegistry(site)
  await registry.register('orders-value', record('Money'))

  await site.restore(ORDERS)
  assert.match((await registry.call('GET', '/schemas/ids/2')).schema, /Order/)
  assert.equal((await registry.call('GET', '/subjects/money/versions/1')).id, 1)
  assert.equal((await registry.call('GET', '/subjects/orders-value/versions/latest')).id, 1)
  assert.equal(await registry.register('new', record('New')), 3)
})

scenario('a conflicting id or reference stops only the topics that use it', {}, async (site) => {
  await backUpAndReplace(site)
  await using registry = openRegistry(site)
  await registry.register('money', record('Money', 'string'))
  await site.assertRefused(ORDERS, { code: 'SCHEMA_CONFLICT', id: 2 })

  await registry.register('refunds-value', record('Refund'))
  await site.assertRefused({ skipsExisting: true }, { code: 'SCHEMA_CONFLICT', topic: 'retries' })
  assert.deepEqual((await site.restore({ topics: ['binary'] })).findings, [])
  await site.restore({ ...ORDERS, skippedTopics: ['_schemas'] })
})
