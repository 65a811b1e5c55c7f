// How kafka-replica-verification reads one broker, also an old one and one that fails.
import assert from 'node:assert/strict'
import { after, type TestContext, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { ApiKey, type FetchRequest } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { FaultProxy } from '@odradek/testkit/proxy'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { ReplicaReader } from '../../src/replicas/replica-reader.ts'

const broker = await startKafka({ topics: [{ name: 'a', partitions: 3 }], logLevel: 'OFF' })
after(() => broker.close())

const kafka = new Kafka({ brokers: broker.bootstrapServers })
await kafka.producer().sendBatch('a', Array(9).fill({ partition: 2, value: 'v' }))
const topicId = (await kafka.admin().describeTopics(['a'])).get('a')?.topicId ?? assert.fail()
await kafka.close()

const FETCHED = [{ topic: 'a', partition: 2, highWatermark: 9 }]

async function start(t: TestContext, { maxWaitMs = 0 } = {}) {
  const proxy = await FaultProxy.start({
    world: createNodeWorld({ logLevel: 'OFF' }),
    broker: { host: broker.host, port: broker.port },
    host: '127.0.0.1'
  })
  const reader = new ReplicaReader(proxy.cluster.node(1), { maxBytes: 100, maxWaitMs })
  t.after(() => {
    reader.close()
    return proxy.close()
  })

  const seen = { connectionCount: 0, fetches: [] as FetchRequest[] }
  proxy.onRequest = ({ apiKey, body }) => {
    if (apiKey === ApiKey.API_VERSIONS) seen.connectionCount++
    else seen.fetches.push(body)
  }
  const user = new AbortController()
  const fetch = () => reader.fetch([{ topic: 'a', topicId, partition: 2, offset: 5 }], user.signal)
  return { proxy, seen, user, fetch }
}

for (const [maxVersion, id] of [
  [14, { replicaId: -2 }],
  [15, { replicaState: { replicaId: -2 } }]
] as const) {
  test(`a replica is read with the id of a tool, in the field of version ${maxVersion}`, async (t) => {
    const { proxy, seen, fetch } = await start(t)
    const answer = { apiKeys: [{ apiKey: ApiKey.FETCH, minVersion: 4, maxVersion }] }
    proxy.fault = ({ apiKey }) => (apiKey === ApiKey.API_VERSIONS ? { answer } : undefined)

    assertFields(await fetch(), FETCHED)
    assertFields(seen.fetches, [{ ...id, topics: [{ partitions: [{ fetchOffset: 5, partitionMaxBytes: 100 }] }] }])
  })
}

test('a connection is kept until it fails, and only a lasting error is thrown', async (t) => {
  const { proxy, seen, fetch } = await start(t)
  await fetch()
  broker.inject('Fetch', { close: 'before', times: 1 })
  assert.deepEqual(await fetch(), [])
  assert.equal(seen.connectionCount, 1)

  assertFields(await fetch(), FETCHED)
  assert.equal(seen.connectionCount, 2)

  proxy.fault = () => ({ answer: Buffer.of(0, 0, 0, 1, 0) })
  await assert.rejects(fetch(), { code: 'PROTOCOL_VIOLATION' })
})

test('an unreachable broker is not asked again at once, and an interrupt ends that wait', async (t) => {
  const { proxy, user, fetch } = await start(t, { maxWaitMs: 600_000 })
  proxy.fault = () => {
    setImmediate(() => setImmediate(() => setImmediate(() => user.abort())))
    return 'cut before'
  }
  await assert.rejects(fetch(), { name: 'AbortError' })
  await assert.rejects(fetch(), { name: 'AbortError' })
})
