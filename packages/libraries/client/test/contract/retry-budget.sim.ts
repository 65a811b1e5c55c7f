// The retry budget and the call plan, which the kafkajs API uses.
import assert from 'node:assert/strict'
import { findSupervision, PLAN_CALL } from '../../src/internal.ts'
import { type Scene, scenario } from './consumer-scene.ts'

const BUDGET_MS = 3000
const OUTAGES: Record<string, (scene: Scene) => Promise<void>> = {
  'the broker is down': ({ cluster }) => cluster.killBroker(1, 20_000),
  async 'requests are refused'({ cluster }) {
    using _ = cluster.inject('Produce', { error: 'NOT_ENOUGH_REPLICAS' })
    await cluster.sleep(20_000)
  }
}

for (const [name, begin] of Object.entries(OUTAGES)) {
  scenario(`while ${name}, each send fails after the retry budget and is not stored later`, async (scene) => {
    // The kafkajs API sets this backoff too, because only a failed attempt ends a call.
    const producer = scene.kafka.producer({ reconnectBackoffMaxMs: 250 })
    const supervision = findSupervision(producer)
    assert.ok(supervision)
    await producer.send('out', { value: 'before' })
    supervision.retryBudgetMs = BUDGET_MS

    const outage = begin(scene)
    await scene.cluster.sleep(1000)
    for (const topic of ['out', 'out', 'missing']) {
      const sent = scene.follow(producer.send(topic, { value: 'during' }))
      await scene.cluster.sleep(BUDGET_MS - 100)
      assert.equal(sent.state, 'pending')
      await scene.cluster.sleep(BUDGET_MS / 2)
      assert.equal(sent.state, 'REQUEST_TIMED_OUT')
    }
    await outage
    await scene.cluster.sleep(15_000)
    assert.equal((await producer.send('out', { value: 'after' })).offset, 1)
  })
}

scenario('the records of an indivisible call fail together, without those of other calls', async (scene) => {
  const producer = scene.kafka.producer({ maxRequestSize: 4_000_000 })
  const send = (value: string) => scene.follow(producer.send('out', { value }))
  await producer.send('out', { value: 'first' })
  const before = send('before')
  producer[PLAN_CALL]('none', [{ topic: 'out', partition: 0, count: 3, sizeMax: 1_200_000, isIndivisible: true }])
  const sends = [before, ...['a', 'x'.repeat(1_100_000), 'c', 'after'].map(send)]
  await scene.cluster.until(() => sends.every(({ state }) => state !== 'pending'), 30_000)
  assert.deepEqual(
    sends.map(({ state }) => state),
    ['resolved', ...Array(3).fill('MESSAGE_TOO_LARGE'), 'resolved']
  )
})
