// How a queue gets its limits, on a cluster whose topics have several partitions by default.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulateKafka } from 'odradek'

const config = {
  'num.partitions': 3,
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1
}
const limits = { rate: { jobs: 2, perMs: 3_600_000 } }

for (const first of ['producer', 'worker']) {
  test(`a shared declaration holds if the ${first} starts first, and a restart keeps an operator's change`, () =>
    simulateKafka({ brokers: 1, config }, async (cluster) => {
      const open = () => cluster.kafka({ logger: {} }).queue<number>('sms', { limits })
      let runs = 0
      const work = async () => {
        void open().work(() => void runs++)
        await cluster.sleep(8000)
      }
      const add = () => open().addMany(Array(5).fill({ value: 0 }))
      for (const start of first === 'worker' ? [work, add] : [add, work]) await start()
      await cluster.sleep(2000)
      assert.equal(runs, 2)

      const rate = { ...limits.rate, jobs: 1 }
      await open().setLimits({ rate })
      await Promise.all([work(), add()])
      assert.deepEqual((await open().limits()).rate, rate)
    }))
}

test('setLimits creates a queue with one partition, and explains what to do with a queue that has more', () =>
  simulateKafka({ brokers: 1, config }, async (cluster) => {
    await using kafka = cluster.kafka()
    await kafka.queue('sms').setLimits(limits)
    assert.deepEqual((await kafka.queue('sms').limits()).rate, limits.rate)

    await kafka.queue('mail').setLimits({ rate: null })
    await assert.rejects(kafka.queue('mail').setLimits(limits), {
      code: 'INVALID_CONFIG',
      message: /move to a new queue/
    })
  }))

test("a worker limits a producer's queue, and a restart keeps an operator's removal", () =>
  simulateKafka({ brokers: 1, config }, async (cluster) => {
    await using kafka = cluster.kafka({ logger: {} })
    const queue = kafka.queue<number>('sms', { partitions: 1 })
    await queue.addMany(Array(5).fill({ value: 0 }))
    await queue.setLimits({ concurrency: 7, rate: null })

    let runs = 0
    const work = async () => {
      await using worker = kafka.queue<number>('sms', { limits: { ...limits, concurrency: 1 } })
      void worker.work(() => void runs++)
      await cluster.sleep(8000)
      const { concurrency, rate } = await queue.limits()
      return { runs, concurrency, rate }
    }
    assert.deepEqual(await work(), { runs: 2, concurrency: 7, rate: limits.rate })

    // The second removal must not delete the record of the first.
    await queue.setLimits({ rate: null })
    await queue.setLimits({ concurrency: null, rate: null })
    assert.deepEqual(await work(), { runs: 5, concurrency: null, rate: null })

    // The two starts under the first rate are still in the window.
    const rate = { ...limits.rate, jobs: 4 }
    await kafka.queue('sms', { limits: { rate } }).setUp()
    await queue.addMany(Array(5).fill({ value: 0 }))
    assert.deepEqual(await work(), { runs: 7, concurrency: null, rate })
  }))

test('a worker runs no job of a queue that has too many partitions for its limits', () =>
  simulateKafka({ brokers: 1, config }, async (cluster) => {
    await using kafka = cluster.kafka()
    await kafka.queue('sms').add(0)
    const working = kafka.queue('sms', { limits }).work(() => {})
    await assert.rejects(Promise.race([working, cluster.sleep(8000)]), {
      code: 'INVALID_CONFIG',
      message: /move to a new queue/
    })
  }))
