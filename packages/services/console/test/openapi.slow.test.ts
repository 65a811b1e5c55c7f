// Calls every operation of /api/openapi.json, and checks its responses against the schemas there.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Kafka } from '@odradek/queue'
import { startConsole } from '@odradek/testkit/console'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { startKafka } from 'odradek'

interface Description {
  readonly components: object
  readonly paths: Record<string, Record<string, { requestBody?: Body; responses: Record<string, Body> }>>
}

interface Body {
  readonly content?: Record<string, Record<string, object>>
}

/** The description allows fields of later releases; the test allows only the described ones. */
const closed = (_: string, value: unknown) =>
  typeof value === 'object' && value !== null && 'properties' in value
    ? { ...value, additionalProperties: false }
    : value

async function checkedCalls(url: string) {
  const { paths, components }: Description = JSON.parse(await (await fetch(`${url}/api/openapi.json`)).text(), closed)
  const ajv = new Ajv2020({ keywords: ['components'], inlineRefs: false, allowUnionTypes: true })
  const uncalled = new Set(
    Object.entries(paths).flatMap(([path, methods]) => Object.keys(methods).map((method) => `${method} ${path}`))
  )
  const call = async (method: 'get' | 'post' | 'delete', target: string, body?: object, expected = 'success') => {
    const fits = (template: string) =>
      new RegExp(`^${template.replace(/\{\w+\}/g, '[^/]+')}(\\?|$)`).test(`/api${target}`)
    const path = Object.keys(paths).find(fits) ?? assert.fail(`${target} is not described`)
    const { requestBody, responses } = paths[path][method]
    if (body !== undefined) {
      const fits = ajv.compile(
        requestBody?.content?.['application/json'].schema ?? assert.fail(`${target} has no body`)
      )
      assert.ok(fits(body), `${target}: ${ajv.errorsText(fits.errors)}`)
      for (const name of Object.keys(body)) assert.ok(!fits({ ...body, [name]: [] }), `${target}: ${name} has no type`)
      assert.equal(fits({}), /\/(copy|replay|limits|pause)$/.test(target), `${target} needs no field`)
    }
    const response = await fetch(`${url}/api${target}`, {
      method,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body)
    })
    const type = response.headers.get('content-type') ?? ''
    const text = type === 'text/event-stream' ? await firstRecords(response) : await response.text()
    assert.equal(response.ok ? 'success' : 'error', expected, `${target}: ${text}`)
    if (response.ok) uncalled.delete(`${method} ${path}`)
    const { content } = responses[response.ok ? response.status : 'default']
    assert.equal(content === undefined, text === '', target)
    if (content === undefined) return undefined
    if (type.includes('charset')) return assert.deepEqual(content[type.split(';')[0]].schema, { type: 'string' })
    const [schema, value] = [content[type]['x-data-schema'] ?? content[type].schema, JSON.parse(text)]
    assert.ok(ajv.validate({ ...schema, components }, value), `${target}: ${ajv.errorsText()}`)
    assert.notDeepEqual(value, [], `${target} has no item to check`)
    return value
  }
  return { call, uncalled }
}

async function firstRecords({ body }: Response): Promise<string> {
  let text = ''
  for await (const piece of body ?? []) {
    text += Buffer.from(piece)
    const data = /^data: (\[.+\])\n/m.exec(text)
    if (data !== null) return data[1]
  }
  return assert.fail('the stream has ended without records')
}

test('every operation responds as its description says', { timeout: 120_000 }, async () => {
  const config = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS'
  }
  await using kafka = await startKafka({ topics: ['ledger'], config })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  // A transaction that no coordinator lists counts as hanging.
  const admin = client.admin()
  const list = admin.listTransactions.bind(admin)
  admin.listTransactions = async (options) => (options?.producerIds === undefined ? await list(options) : [])
  await using shown = await startConsole(client, { admin })
  const { call, uncalled } = await checkedCalls(shown.url)

  await call('post', '/topics', { name: 'unused', partitions: 1 })
  await call('post', '/topics/unused/partitions', { count: 2 })
  await call('post', '/topics/ledger/settings', { name: 'retention.ms', value: '-1' })
  await call('post', '/topics/ledger/records', {
    keyBase64: 'AAAAAQ==',
    value: null,
    headers: { 'dlq.original.topic': 'ledger' }
  })
  await call('post', '/topics/ledger/records/0/0/copy', {})
  await call('post', '/topics/ledger/records/0/0/replay')
  await call('get', '/topics/ledger/loss?name=retention.ms&value=1')
  await call('post', '/topics/ledger/replay', {})
  await call('post', '/topics/unused/import', { lines: '{"value":"v"}' })
  await call('get', '/topics/unused/export')
  await call('delete', '/topics/unused/records')
  await call('delete', '/topics/unused')
  const moving = { topic: 'ledger', partition: 0, replicas: [1, 2], addingReplicas: [2], removingReplicas: [1] }
  admin.listPartitionReassignments = async () => new Map([['ledger-0', moving]])
  assert.deepEqual((await call('get', '/reassignments'))[0].to, [2])

  await call('post', '/groups/idle/reset', { topic: 'ledger', to: 'start' })
  await call('post', '/groups/idle/skip', { topic: 'ledger', partition: 0, offset: 0 })
  await using consumer = client.consumer({ groupId: 'audit', autoOffsetReset: 'earliest' })
  consumer.subscribe(['ledger'])
  while ((await consumer.poll({ timeoutMs: 100 })).isEmpty);
  await consumer.commitSync()
  assert.equal((await call('get', '/groups/audit')).members.length, 1)
  assert.notDeepEqual((await call('get', '/groups/audit/rebalances')).rebalances, [])

  await using producer = client.producer({ transactionalId: 'teller' })
  await producer.initTransactions()
  producer.beginTransaction()
  const { offset } = await producer.send('ledger', { value: 'open' })
  const topic = ['', '/records?limit=2', '/records/0/0', '/live?from=oldest', '/groups', '/producers'].map(
    (rest) => `/topics/ledger${rest}`
  )
  const others = [
    '/openapi.json',
    '/cluster',
    '/brokers/1',
    '/checkup',
    '/search?search=open&topics=ledger,absent',
    '/history?kind=latency',
    '/topics',
    '/transactions',
    '/groups'
  ]
  for (const target of [...topic, ...others, '/groups/idle/checkup']) await call('get', target)
  await call('delete', `/topics/ledger/transactions/0/${offset}`)
  await call('delete', '/transactions/teller')
  await call('delete', '/groups/idle')

  await client.queue('mail').add('hello')
  await call('post', '/queues/mail/limits', { concurrency: 3, rate: { jobs: 5, perMs: 1000 } })
  await call('post', '/queues/mail/pause', { forMs: 60_000 })
  await call('get', '/queues')
  await call('post', '/queues/mail/resume')
  await call('post', '/queues/mail/limits', { concurrency: null, rate: null })
  await call('get', '/queues/mail/limits')
  await call('get', '/queues/mail/jobs')
  await call('get', '/queues/mail/counts')
  await call('get', '/queues/mail/errors')
  await call('get', '/queues/mail/breakdown')
  await client.queue('mail').schedule('digest', 'hello', { cron: '0 9 29 2 *' })
  await call('get', '/queues/mail/schedules')
  await call('post', '/queues/mail/cancel', { id: 'digest' })
  await call('post', '/queues/mail/retry', { all: true })
  await call('post', '/queues/mail/remove', { id: '0-0-0' })

  const acl = { principal: 'User:alice', resourceName: 'ledger' }
  await call('post', '/acls', acl)
  await call('post', '/users/alice', { password: 'secret' })
  await call('post', '/quotas', { entity: 'user=alice, client-id=*', name: 'producer_byte_rate', value: 1000 })
  while (Object.values<unknown[]>(await call('get', '/access')).some(({ length }) => length === 0)) await setTimeout(20)
  await call('delete', '/acls', acl)
  await call('delete', '/acls', { ...acl, resourceName: 'absent' }, 'error')
  await call('delete', '/users/alice')

  await call('get', '/topics/absent', undefined, 'error')
  await call('post', '/topics', { name: 'ledger' }, 'error')
  assert.deepEqual([...uncalled], [])
})
