// Calls of the admin for many items, on real brokers.
import assert from 'node:assert/strict'
import {
  ApiKey,
  CreateTopicsRequest,
  CreateTopicsResponse,
  DescribeTopicPartitionsResponse,
  ErrorCode,
  ListOffsetsResponse
} from '@odradek/protocol'
import { PartialFailureError } from '../../src/errors.ts'
import { topic } from '../../src/topic.ts'
import { scenariosOn } from '../support/application.ts'
import { settled } from '../support/settled.ts'

const scenario = scenariosOn({ topics: { a: 2 } })
const A0 = { topic: 'a', partition: 0 }
const A1 = { topic: 'a', partition: 1 }
const LATEST = [A0, A1].map((partition) => ({ ...partition, spec: 'latest' as const }))

scenario('a call repeats the items that may still succeed, and keeps the finished ones', async ({ kafka, wire }) => {
  // The first response says that `busy` was throttled. As a dry run, the call can be repeated.
  wire.rewriteOnce(CreateTopicsResponse, ({ topics }) => ({
    topics: topics.map((each) =>
      each.name === 'busy' ? { name: 'busy', errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED } : each
    )
  }))
  const { values, errors } = await kafka.admin().createTopics(['fine', 'a', 'busy'], { validateOnly: true }).outcomes()

  const requested = wire.sent(CreateTopicsRequest).map(({ topics }) => topics.map(({ name }) => name).join())
  assert.deepEqual(requested, ['fine,a,busy', 'busy'])
  assert.deepEqual([...values.keys()], ['fine', 'busy'])
  assert.deepEqual([...errors.keys()], ['a'])
})

scenario('a topic() is created with its settings, and ifNotExists accepts an existing one', async ({ kafka }) => {
  const admin = kafka.admin()
  const orders = topic('orders', { config: { numPartitions: 3, configs: { 'cleanup.policy': 'compact' } } })
  const created = await admin.createTopics([orders, 'a'], { ifNotExists: true })
  assert.equal(created.get('orders')?.isNew, true)
  assert.equal(created.get('a')?.isNew, false)

  const [{ partitions }] = (await admin.describeTopics(['orders'])).values()
  const [{ entries }] = (await admin.describeConfigs([{ type: 'TOPIC', name: 'orders' }])).values()
  assert.equal(partitions.length, 3)
  assert.equal(entries.get('cleanup.policy')?.value, 'compact')
})

scenario('a call rejects with all failures and all results', async ({ kafka }) => {
  const { error } = await settled(kafka.admin().createTopics(['new', 'a']))

  assert.ok(error instanceof PartialFailureError)
  assert.equal(error.code, 'TOPIC_ALREADY_EXISTS')
  assert.match(error.message, /^a: .* \(1 of 2 failed; see errors\)$/)
  assert.deepEqual([...error.errors.keys()], ['a'])
  assert.deepEqual([...error.values.keys()], ['new'])
})

scenario('an item that the broker omits of its response is an error', async ({ kafka, wire }) => {
  wire.rewrite(CreateTopicsResponse, () => ({ topics: [] }))
  const { errors } = await kafka.admin().createTopics(['new']).outcomes()
  assert.equal(errors.get('new')?.message, "The broker's response does not mention new")
})

scenario(
  'groups are deleted at their own coordinators, even after NOT_COORDINATOR',
  async ({ kafka, cluster }) => {
    const groups = ['g0', 'g1', 'g2', 'g3']
    for (const group of groups) await cluster.admin.alterConsumerGroupOffsets(group, [{ ...A0, offset: 0 }])

    cluster.inject('DeleteGroups', { error: 'NOT_COORDINATOR', times: 1 })
    assert.deepEqual([...(await kafka.admin().deleteConsumerGroups(groups)).keys()], groups)
    assert.deepEqual(await cluster.admin.listGroups(), [])
  },
  { brokerCount: 2, settings: { 'offsets.topic.num.partitions': '2' } }
)

scenario('a call that never finds a leader ends by its deadline, with few requests', async ({ kafka, cluster }) => {
  const refusals = cluster.inject('ListOffsets', { error: 'NOT_LEADER_OR_FOLLOWER' })
  const { errors } = await kafka.admin().listOffsets(LATEST, { timeoutMs: 5_000 }).outcomes()

  assert.equal(errors.get('a-0')?.code, 'REQUEST_TIMED_OUT')
  assert.match(String(errors.get('a-0')?.message), /did not succeed within 5000 ms; the last failure was: .*leader/)
  assert.ok(refusals.count < 15, `${refusals.count} requests`)
})

scenario(
  'the response of one broker is kept when another one stalls',
  async (application) => {
    await application.fill(A0, 5)
    application.wire.rewrite(ListOffsetsResponse, (_, { host }) => (host === 'broker-2' ? 'silence' : undefined))
    const { values, errors } = await application.kafka.admin().listOffsets(LATEST, { timeoutMs: 5_000 }).outcomes()

    assert.equal(values.get('a-0')?.offset, 5)
    assert.equal(errors.get('a-1')?.code, 'REQUEST_TIMED_OUT')
  },
  { brokerCount: 2, topics: {}, replicas: { a: [[1], [2]] } }
)

scenario('a missing topic is reported within seconds', async (application) => {
  const admin = application.connect({ defaultApiTimeoutMs: 60_000 }).admin()
  const listing = admin.listOffsets([{ topic: 'nowhere', partition: 0, spec: 'latest' }])
  assert.ok((await application.measureMs(assert.rejects(listing, { code: 'UNKNOWN_TOPIC_OR_PARTITION' }))) < 7_000)
})

scenario('a misspelt value is the error of its item, and no items need no connection', async ({ kafka, wire }) => {
  const admin = kafka.admin()
  assert.equal((await admin.createTopics([])).size, 0)
  assert.deepEqual(wire.connects, [])

  // @ts-expect-error A program in JavaScript can pass this.
  const misspelt = await admin.listOffsets([{ ...A0, spec: 'earlist' }]).outcomes()
  assert.equal(misspelt.errors.get('a-0')?.code, 'INVALID_CONFIG')
  assert.equal(
    misspelt.errors.get('a-0')?.message,
    'earlist is not a valid offset specification: did you mean earliest?'
  )

  // @ts-expect-error And this.
  await assert.rejects(admin.listOffsets([{ ...A0, spec: {} }]), /must be ms since 1970, .* not undefined/)
  // @ts-expect-error And this.
  const altering = admin.incrementalAlterConfigs([{ type: 'topic', name: 'a', ops: [] }])
  await assert.rejects(altering, /topic is not a valid resource type: did you mean TOPIC\?/)
})

scenario('a call ends with the reason of its signal', async ({ kafka, cluster }) => {
  const stop = new AbortController()
  void cluster.before('CreateTopics', () => stop.abort(new Error('enough')))
  await assert.rejects(kafka.admin().createTopics(['new'], { signal: stop.signal }), { message: 'enough' })
})

scenario('special offsets that an older broker does not know fail alone', async (application) => {
  await application.fill(A0, 5)
  application.wire.limitVersions({ [ApiKey.LIST_OFFSETS]: 6 })
  const listing = application.kafka.admin().listOffsets([LATEST[0], { ...A1, spec: 'maxTimestamp' }])
  const { values, errors } = await listing.outcomes()

  assert.equal(values.get('a-0')?.offset, 5)
  assert.equal(errors.get('a-1')?.code, 'UNSUPPORTED_VERSION')
})

scenario('a description continues after a request whose topics all fit in its page', async ({ kafka }) => {
  const missing = Array.from({ length: 2000 }, (_, index) => `A-${index}`)
  const describing = kafka.admin().describeTopics([...missing, 'a'], { partitionSizeLimitPerResponse: 1 })
  const { values, errors } = await describing.outcomes()
  assert.equal(values.get('a')?.partitions.length, 2)
  assert.equal([...errors.values()].filter(({ code }) => code === 'UNKNOWN_TOPIC_OR_PARTITION').length, 2000)
})

scenario('a description ends although a broker returns pages forever', async ({ kafka, wire }) => {
  const nextCursor = { topicName: 'a', partitionIndex: 1 }
  wire.rewrite(DescribeTopicPartitionsResponse, (response) => ({ ...response, nextCursor }))
  await assert.rejects(kafka.admin().describeTopics(['a']), { code: 'PROTOCOL_VIOLATION' })
})
