// The work of a client grows with its topics, and not with their square. Work is counted as look-ups in maps.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ApiKey, ErrorCode, type FetchRequest } from '@odradek/protocol'
import { createSimulation } from '@odradek/world/sim'
import { Alarms } from '../../src/consumer/fetch/alarms.ts'
import { Kafka } from '../../src/index.ts'
import { ProduceCluster } from '../support/produce-log.ts'

type Use = (cluster: ProduceCluster, names: readonly string[]) => Promise<unknown>

async function lookUps(topics: number, use: Use): Promise<number> {
  const cluster = await ProduceCluster.start(1)
  const names = Array.from({ length: topics }, (_, at) => `t${at}`)
  for (const name of names) cluster.addTopic(name, 1)
  // The fake broker searches its topics by iteration, which does not count.
  const { get } = Map.prototype
  let count = 0
  Map.prototype.get = function (key) {
    count++
    return get.call(this, key)
  }
  try {
    await cluster.fake.sim.complete(use(cluster, names))
  } finally {
    Map.prototype.get = get
  }
  return count
}

const uses: Record<string, Use> = {
  'a producer that sends to each topic': async (cluster, names) => {
    await using producer = cluster.producer()
    await Promise.all(names.map((topic) => producer.send(topic, { value: 'v' })))
  },
  'a consumer that seeks in each topic, and whose fetches fail for each': async ({ fake }, names) => {
    fake.handlers.set(ApiKey.FETCH, ({ body }) => ({
      responses: (body as FetchRequest).topics.map(({ topicId }) => ({
        topicId,
        partitions: [{ partitionIndex: 0, errorCode: ErrorCode.UNKNOWN_LEADER_EPOCH }]
      }))
    }))
    await using consumer = new Kafka({ brokers: 'b1:9092', world: fake.client.world }).consumer()
    consumer.assign(names.map((topic) => ({ topic, partition: 0 })))
    for (const topic of names) consumer.seek({ topic, partition: 0 }, 0)
    await consumer.poll(300)
  }
}

for (const [name, use] of Object.entries(uses))
  test(`${name} does about four times the work for four times the topics`, async () => {
    const factor = (await lookUps(400, use)) / (await lookUps(100, use))
    assert.ok(factor < 8, `${factor} times the work`)
  })

test('the back-offs of many partitions share a few timers, none of which is early', async () => {
  const sim = createSimulation({ seed: 1 })
  const { world } = sim.node('client')
  const rings: number[] = []
  const alarms = new Alarms(world, () => rings.push(world.clock.monotonicMs()))
  const ends = Array.from({ length: 1000 }, (_, at) => alarms.after(80 + at / 25))
  await sim.advance(200)
  assert.ok(rings.length <= 6, `${rings.length} timers`)
  for (const end of ends) assert.ok(rings.some((ring) => ring > end && ring < end + 12))
})
