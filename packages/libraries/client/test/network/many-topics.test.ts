// The work of a client grows with its topics, and not with their square. Work is counted as look-ups in maps. The
// brokers are scripted, because the look-ups of real ones would count too.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { FetchRequest, ProduceRequest } from '@odradek/protocol'
import { createSimulation } from '@odradek/world/sim'
import { BackoffTimers } from '../../src/consumer/fetch/backoff-timers.ts'
import { refusal, ScriptedBrokers, watch } from '../support/scripted-brokers.ts'

type Use = (brokers: ScriptedBrokers, names: readonly string[]) => Promise<unknown>

async function countLookUps(t: TestContext, topicCount: number, use: Use): Promise<number> {
  const brokers = new ScriptedBrokers(t)
  const names = Array.from({ length: topicCount }, (_, at) => `t${at}`)
  for (const name of names) {
    brokers.topics[name] = { topicId: Buffer.from(name.padEnd(16, '.')).toString('base64url'), leaders: [1], epoch: 1 }
  }

  const { get } = Map.prototype
  let count = 0
  Map.prototype.get = function (key) {
    count++
    return get.call(this, key)
  }
  try {
    const using = watch(use(brokers, names))
    await brokers.advance(2_000)
    assert.equal(using.state, 'done')
  } finally {
    Map.prototype.get = get
    // A second mock of the connections in one test would outlive that test.
    t.mock.restoreAll()
  }
  return count
}

const uses: Record<string, Use> = {
  'a producer that sends to each topic': async (brokers, names) => {
    brokers.handlers.InitProducerId = () => ({ producerId: 1, producerEpoch: 0 })
    brokers.handlers.Produce = ({ topicData }: ProduceRequest) => ({
      responses: topicData.map(({ name, topicId }) => ({ name, topicId, partitionResponses: [{ index: 0 }] }))
    })
    await using producer = brokers.kafka().producer()
    await Promise.all(names.map((topic) => producer.send(topic, { value: 'v' })))
  },
  'a consumer that seeks in each topic, and whose fetches fail for each': async (brokers, names) => {
    const partitions = [{ partitionIndex: 0, ...refusal('UNKNOWN_LEADER_EPOCH') }]
    brokers.handlers.Fetch = ({ topics }: FetchRequest) => ({
      responses: topics.map(({ topicId }) => ({ topicId, partitions }))
    })
    await using consumer = brokers.kafka().consumer()
    consumer.assign(names.map((topic) => ({ topic, partition: 0 })))
    for (const topic of names) consumer.seek({ topic, partition: 0 }, 0)
    await consumer.poll(300)
  }
}

for (const [name, use] of Object.entries(uses)) {
  test(`${name} does about four times the work for four times the topics`, async (t) => {
    const factor = (await countLookUps(t, 400, use)) / (await countLookUps(t, 100, use))
    assert.ok(factor < 8, `${factor} times the work`)
  })
}

test('the back-offs of many partitions share a few timers, none of which is early', async () => {
  const sim = createSimulation({ seed: 1 })
  const { world } = sim.node('client')
  const rings: number[] = []
  const alarms = new BackoffTimers(world, () => rings.push(world.clock.monotonicMs()))
  const ends = Array.from({ length: 1000 }, (_, at) => alarms.after(80 + at / 25))
  await sim.advance(200)
  assert.ok(rings.length <= 6, `${rings.length} timers`)
  for (const end of ends) assert.ok(rings.some((ring) => ring > end && ring < end + 12))
})
