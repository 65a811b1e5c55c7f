// One deadline governs a close. A record whose work fits into it is finished and committed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulateKafka } from '@odradek/embedded/simulate-kafka'

interface Scenario {
  readonly workMs: number
  readonly timeoutMs?: number
  readonly endTimeoutMs?: number
  readonly isLoop?: boolean
  readonly abortsFirst?: boolean
  /** Set when the work does not fit. */
  readonly givesUpWithinMs?: number
}

const scenarios: Record<string, Scenario> = {
  'a handler has 7 s by default': { workMs: 6_500 },
  'a handler has the time of close()': { workMs: 27_000, timeoutMs: 30_000 },
  'a handler has the time of its run, when close() names none': { workMs: 27_000, endTimeoutMs: 30_000 },
  'close() extends the time of a run that is ending': { workMs: 27_000, timeoutMs: 30_000, abortsFirst: true },
  'a loop has the time of close()': { workMs: 27_000, timeoutMs: 30_000, isLoop: true },
  'close() shortens the time of a run': {
    workMs: 20_000,
    timeoutMs: 2_000,
    endTimeoutMs: 30_000,
    givesUpWithinMs: 2_000
  }
}
const cluster = { brokers: 1, topics: ['orders', 'bills'], config: { 'offsets.topic.num.partitions': 1 } }

for (const [name, scenario] of Object.entries(scenarios)) {
  test(name, () =>
    simulateKafka(cluster, async ({ kafka, sleep, now }) => {
      const { workMs, timeoutMs, endTimeoutMs, givesUpWithinMs } = scenario
      const service = kafka()
      const producer = service.producer()
      const consumer = service.consumer({ groupId: 'billing', autoOffsetReset: 'earliest' })
      await producer.send('orders', { value: 'tea' })

      const begun = Promise.withResolvers<void>()
      const stop = new AbortController()
      const work = async (): Promise<void> => {
        begun.resolve()
        await sleep(workMs)
        await producer.send('bills', { value: '3' })
      }
      const loop = async (): Promise<void> => {
        for await (const record of consumer.stream('orders')) {
          await work()
          record.ack()
        }
      }
      const ended = scenario.isLoop ? loop() : consumer.run('orders', work, { endTimeoutMs, signal: stop.signal })
      await begun.promise
      if (scenario.abortsFirst) {
        stop.abort()
        await sleep(1000)
      }

      const beganMs = now()
      await service.close({ timeoutMs })
      await ended
      assert.ok(now() - beganMs <= (givesUpWithinMs ?? workMs + 1500), `closing took ${now() - beganMs} ms`)

      const offsets = await kafka()
        .consumer({ groupId: 'billing' })
        .committed([{ topic: 'orders', partition: 0 }])
      assert.equal(offsets.get('orders-0')?.offset ?? 0, givesUpWithinMs === undefined ? 1 : 0)
    })
  )
}

test('a close without a deadline ends when the work that it waits for awaits it', () =>
  simulateKafka(cluster, async ({ kafka, sleep, now }) => {
    await kafka().producer().send('orders', { value: 'tea' })

    for (const caller of ['loop', 'slow loop', 'slow handler']) {
      const service = kafka()
      const consumer = service.consumer({ groupId: caller, autoOffsetReset: 'earliest', maxPollIntervalMs: 10_000 })
      const took = Promise.withResolvers<number>()
      const close = async (): Promise<void> => {
        if (caller !== 'loop') await sleep(10)
        const beganMs = now()
        await service.close({ timeoutMs: Infinity })
        took.resolve(now() - beganMs)
      }

      if (caller === 'slow handler') await consumer.run('orders', close)
      else for await (const _ of consumer.stream('orders')) await close()

      assert.ok((await took.promise) < (caller === 'loop' ? 1_000 : 12_000), caller)
    }
  }))

const shareCluster = { ...cluster, config: { ...cluster.config, 'share.coordinator.state.topic.num.partitions': 1 } }

for (const caller of ['loop', 'handler']) {
  test(`a share consumer's ${caller} that awaits its own close without a deadline ends, and its job is kept`, () =>
    simulateKafka(shareCluster, async ({ kafka, sleep }) => {
      const mail = kafka().queue<string>('mail')
      await mail.setUp()
      await mail.add('hello')

      const consumer = kafka().shareConsumer({ groupId: 'mail.jobs', maxPollIntervalMs: 10_000 })
      const close = async (): Promise<void> => {
        await sleep(10)
        await consumer.close({ timeoutMs: Infinity })
      }
      const loop = async (): Promise<void> => {
        for await (const _ of consumer.stream('mail.jobs')) await close()
      }
      const ended = caller === 'loop' ? loop() : consumer.run('mail.jobs', close)

      const hasEnded = await Promise.race([ended.then(() => true), sleep(30_000).then(() => false)])
      assert.ok(hasEnded, 'the close still waits for its caller')
      assert.equal((await mail.counts()).waiting, 1)
    }))
}

test('a close without a deadline waits beyond max.poll.interval.ms for a job whose worker has none either', () =>
  simulateKafka(shareCluster, async ({ kafka, sleep }) => {
    const mail = kafka().queue<string>('mail')
    await mail.add('hello')

    const begun = Promise.withResolvers<void>()
    const work = async (): Promise<void> => {
      begun.resolve()
      await sleep(330_000)
    }
    const ended = mail.work(work, { endTimeoutMs: Infinity })
    await begun.promise
    await mail.close({ timeoutMs: Infinity })
    await ended

    const { waiting, active, failed } = await kafka().queue('mail').counts()
    assert.deepEqual({ waiting, active, failed }, { waiting: 0, active: 0, failed: 0 })
  }))

for (const kind of ['consumer', 'queue']) {
  test(`a handler of a ${kind} that awaits its own close does not wait for the time of that close`, () =>
    simulateKafka(shareCluster, async ({ kafka, sleep, now }) => {
      const limits = [
        { timeoutMs: 600_000, endTimeoutMs: undefined, withinMs: 9000 },
        { timeoutMs: Infinity, endTimeoutMs: Infinity, withinMs: 310_000 }
      ]
      await kafka().producer().send('orders', { value: 'tea' })
      await kafka().queue('mail').add('hello')

      for (const { timeoutMs, endTimeoutMs, withinMs } of limits) {
        const service = kafka()
        const begun = Promise.withResolvers<void>()
        const closed = Promise.withResolvers<number>()
        const handler = async (): Promise<void> => {
          await sleep(10)
          begun.resolve()
          const beganMs = now()
          await service.close({ timeoutMs })
          closed.resolve(now() - beganMs)
        }

        const consumer = service.consumer({ groupId: `billing-${timeoutMs}`, autoOffsetReset: 'earliest' })
        if (kind === 'queue') void service.queue('mail').work(handler, { endTimeoutMs })
        else void consumer.run('orders', handler, { endTimeoutMs })

        await begun.promise
        const tookMs = await Promise.race([closed.promise, sleep(withinMs).then(() => Infinity)])
        assert.ok(tookMs < withinMs, `a close with timeoutMs ${timeoutMs} still waits for its caller`)
      }
    }))
}
