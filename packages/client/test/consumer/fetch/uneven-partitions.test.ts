// One partition with a backlog beside an idle one, in virtual time against a broker that waits when it has no records.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConsumerSettings, consumerConfigDefinitions } from '@odradek/config'
import { ApiKey, encodeBatch, type FetchRequest } from '@odradek/protocol'
import { createSimulation } from '@odradek/world/sim'
import { Consumer } from '../../../src/consumer/consumer.ts'
import { resolveOptions } from '../../../src/options.ts'
import { FakeCluster } from '../../support/fake-cluster.ts'

const ID = 'AAAAAAAAQACAAAAAAAAAAQ'
const BACKLOG = 20
const [busy, idle] = [0, 1].map((partition) => ({ topic: 'a', partition }))

async function setUp() {
  const fake = await FakeCluster.start(
    [1],
    createSimulation({ seed: 1, network: { delayMs: [0.1, 0.3], slowChance: 0 } })
  )
  fake.topics.set('a', { topicId: ID, partitions: [busy, idle].map(() => ({ leader: 1, epoch: 1 })) })
  const waits: number[] = []
  fake.handlers.set(ApiKey.FETCH, ({ body }) => {
    const { topics, maxWaitMs } = body as FetchRequest
    waits.push(maxWaitMs)
    const asked = topics.flatMap((topic) => topic.partitions).find(({ partition }) => partition === busy.partition)
    if (asked === undefined || asked.fetchOffset >= BACKLOG) return { responses: [] }
    const records = encodeBatch({ baseOffset: asked.fetchOffset, records: [{ value: 'x'.repeat(2000) }], timestamp: 1 })
    return {
      responses: [{ topicId: ID, topic: 'a', partitions: [{ partitionIndex: 0, highWatermark: BACKLOG, records }] }]
    }
  })
  fake.delayMs = ({ apiKey, body }, response) =>
    apiKey === ApiKey.FETCH && (response as { responses: unknown[] }).responses.length === 0
      ? (body as FetchRequest).maxWaitMs
      : 0
  const { settings, given } = resolveOptions<ConsumerSettings>('consumer', consumerConfigDefinitions, {
    maxPartitionFetchBytes: 1000
  })
  const consumer = new Consumer({ cluster: fake.connect(), settings, given })
  consumer.assign([busy, idle])
  for (const topicPartition of [busy, idle]) consumer.seek(topicPartition, 0)
  const poll = async (): Promise<number> => [...(await fake.sim.complete(consumer.poll({ timeoutMs: 2000 })))].length
  return { sim: fake.sim, consumer, waits, poll }
}

for (const pauses of [false, true]) {
  test(`a backlog does not wait for an idle partition when its ${pauses ? 'reader pauses it for each record' : 'buffer is full'}`, async () => {
    const { sim, consumer, poll } = await setUp()
    let seen = await poll()
    const beganMs = sim.nowMs
    while (seen < BACKLOG) {
      if (pauses) consumer.pause([busy])
      await sim.advance(10)
      if (pauses) consumer.resume([busy])
      seen += await poll()
    }
    assert.ok(sim.nowMs - beganMs < BACKLOG * 20, `${sim.nowMs - beganMs} ms`)
    await sim.complete(consumer.close())
  })
}

test('the idle partition is fetched with the usual wait again while the reader takes long', async () => {
  const { sim, consumer, waits, poll } = await setUp()
  await poll()
  await sim.advance(10_000)
  assert.equal(waits.at(-1), 500)
  assert.ok(waits.length < 45, `${waits.length} fetches`)
  await sim.complete(consumer.close())
})
