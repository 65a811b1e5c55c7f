// How a queue gets its limits, on a cluster whose topics have several partitions by default.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulateKafka } from 'odradek'

const config = {
  'num.partitions': 3,
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1
}
// A backlog of five jobs is paced, so one starts at once and the next in half an hour.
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
      assert.equal(runs, 1)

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

    await kafka.queue('mail', { partitions: 3 }).setLimits({ rate: null })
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
    assert.deepEqual(await work(), { runs: 1, concurrency: 7, rate: limits.rate })

    // The second removal must not delete the record of the first.
    await queue.setLimits({ rate: null })
    await queue.setLimits({ concurrency: null, rate: null })
    assert.deepEqual(await work(), { runs: 5, concurrency: null, rate: null })

    // The start under the first rate is still in the window, so three further jobs fit.
    const rate = { ...limits.rate, jobs: 4 }
    await kafka.queue('sms', { limits: { rate } }).setUp()
    await queue.addMany(Array(3).fill({ value: 0 }))
    assert.deepEqual(await work(), { runs: 8, concurrency: null, rate })
    await queue.add(0)
    assert.equal((await work()).runs, 8)
  }))

test("a queue that a producer has created without limits gets a worker's", () =>
  simulateKafka({ brokers: 1, config }, async (cluster) => {
    await using kafka = cluster.kafka()
    await kafka.queue('sms').addMany(Array(5).fill({ value: 0 }))
    let runs = 0
    await Promise.race([kafka.queue('sms', { limits }).work(() => void runs++), cluster.sleep(8000)])
    assert.equal(runs, 1)
  }))

test('a queue with several partitions gets the limits that it can have, and its worker warns about the others', () =>
  simulateKafka({ brokers: 1, config }, async (cluster) => {
    const warnings: string[] = []
    await using kafka = cluster.kafka({ logger: { warn: (text: string) => warnings.push(text) } })
    await kafka.queue('sms', { partitions: 3 }).add(0)
    const queue = kafka.queue('sms', { limits: { ...limits, concurrencyPerGroup: 4 } })
    await Promise.race([queue.work(() => {}), cluster.sleep(8000)])

    const { rate, concurrencyPerGroup } = await queue.limits()
    assert.deepEqual({ rate, concurrencyPerGroup }, { rate: null, concurrencyPerGroup: 4 })
    assert.equal(warnings.length, 1)
    assert.match(warnings[0], /odradek.queue.rate=.*a limit needs one partition/)
  }))
