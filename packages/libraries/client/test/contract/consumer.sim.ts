// The failure contract for consumers: callbacks that throw, hang or are slow, and calls that are cancelled.
import assert from 'node:assert/strict'
import { backoff, type Consumer, type RebalanceListener } from '../../src/index.ts'
import { settled } from '../support/settled.ts'
import { ALL, FIRST, INTERVAL_MS, never, type Scene, scenario } from './consumer-scene.ts'

interface Reading {
  readonly signal?: AbortSignal
  readonly listener?: RebalanceListener
  /** Called before a record counts as processed. */
  readonly body?: (offset: number) => unknown
}

const fail = (): never => {
  throw new Error('a bug')
}

const KINDS = { run: 'handler', stream: 'loop body', poll: 'poll loop' }
const WAYS = ['run', 'stream', 'poll'] as const

async function read(scene: Scene, consumer: Consumer, way: keyof typeof KINDS, { body, ...options }: Reading = {}) {
  const handle = async ({ offset }: { offset: number }): Promise<void> => {
    await body?.(offset)
    scene.seen.push(offset)
  }
  if (way === 'run') return consumer.run('t', handle, options)
  if (way === 'stream') {
    for await (const record of consumer.stream('t', options)) {
      await handle(record)
      record.ack()
    }
    return
  }
  consumer.subscribe('t', options.listener)
  for (;;) {
    for (const record of await consumer.poll({ signal: options.signal })) await handle(record)
  }
}

for (const groupProtocol of ['consumer', 'classic'] as const) {
  const options = groupProtocol === 'classic' ? { groupProtocol, heartbeatIntervalMs: 1000 } : { groupProtocol }
  const row = (name: string, run: (scene: Scene) => Promise<void>) =>
    scenario(`${groupProtocol}: ${name}`, run, options)

  for (const way of WAYS) {
    row(`after a ${KINDS[way]} throws, the same consumer resumes at its record`, async (scene) => {
      const consumer = scene.consumer()
      await assert.rejects(read(scene, consumer, way, { body: (offset) => offset === 2 && fail() }), /a bug/)
      await consumer.unsubscribe()
      assert.equal(await scene.committed(), 2)
      scene.follow(read(scene, consumer, way))
      await scene.assertAllFinish()
    })

    row(`a slow ${KINDS[way]} gets each record once, without a warning`, async (scene) => {
      const consumer = scene.consumer({ maxPollRecords: way === 'poll' ? 1 : 500 })
      scene.follow(read(scene, consumer, way, { body: () => scene.cluster.sleep(INTERVAL_MS * 0.7) }))
      await scene.cluster.until(() => scene.seen.length === 4)
      assert.ok((await scene.committed()) > 0)
      await scene.assertAllFinish()
      assert.deepEqual(scene.warnings, [])
    })

    row(`a hung ${KINDS[way]} is reported, and its record stays uncommitted`, async (scene) => {
      const consumer = scene.consumer()
      const call = scene.follow(read(scene, consumer, way, { body: never }))
      await scene.cluster.sleep(INTERVAL_MS * 3)
      scene.assertWarned(new RegExp(`still waiting.* ${KINDS[way]} of t-0 at offset 0`), 2, 2)
      assert.ok(scene.kafka.health().isStalled)
      assert.ok(Number(consumer.metrics().get('oldest-work-age-ms')) > INTERVAL_MS * 2)

      assert.ok((await scene.application.measureMs(scene.kafka.close())) <= 9000)
      assert.equal(await scene.committed(), 0)
      if (way !== 'poll') scene.assertWarned(new RegExp(`abandoned.* ${KINDS[way]} of t-0 at offset 0`), 1, 1)
      if (way === 'run') assert.equal(call.state, 'resolved')
    })
  }

  for (const name of ['onAssigned', 'onRevoked', 'onLost'] as const) {
    /** Starts reading, and resolves when the listener has been called. Only its first call misbehaves. */
    const provoke = async (scene: Scene, way: keyof typeof KINDS, act: () => unknown, signal?: AbortSignal) => {
      const consumer = scene.consumer({ autoCommitIntervalMs: 100 })
      let calls = 0
      const listener = { [name]: () => calls++ === 0 && act() }
      const call = scene.follow(read(scene, consumer, way, { listener, signal }))
      if (name !== 'onAssigned') await scene.cluster.until(() => scene.seen.length === ALL.length)
      if (name === 'onRevoked') consumer.subscribe('out', listener)
      if (name === 'onLost') {
        await consumer.commitSync()
        await scene.cluster.admin.removeMembersFromConsumerGroup('g')
      }
      await scene.cluster.until(() => calls > 0)
      return { consumer, call }
    }

    row(`an ${name} that throws fails one run only`, async (scene) => {
      const { consumer, call } = await provoke(scene, 'run', async () => fail())
      await scene.cluster.until(() => call.state !== 'pending')
      assert.equal(call.state, 'REBALANCE_LISTENER_FAILED')
      const next = scene.follow(read(scene, consumer, 'run'))
      await scene.cluster.until(() => consumer.assignment().length > 0)
      await scene.assertAllFinish()
      assert.equal(next.state, 'resolved')
    })

    row(`a slow ${name} is reported, and the run continues`, async (scene) => {
      const { consumer, call } = await provoke(scene, 'run', () => scene.cluster.sleep(INTERVAL_MS * 1.5))
      await scene.cluster.sleep(INTERVAL_MS * 2.5)
      scene.assertWarned(new RegExp(name))
      assert.deepEqual([call.state, consumer.assignment().length], ['pending', 1])
      assert.equal(scene.kafka.health().oldest, undefined)
      await scene.assertAllFinish()
    })

    for (const [way, stop] of [
      ['run', 'signal'],
      ['run', 'close'],
      ['stream', 'signal'],
      ['stream', 'close'],
      ['poll', 'close']
    ] as const) {
      row(`with a hung ${name}, ${stop} settles ${way} in time`, async (scene) => {
        const controller = new AbortController()
        const { call } = await provoke(scene, way, never, controller.signal)
        if (stop === 'signal') controller.abort()
        else scene.follow(scene.kafka.close({ timeoutMs: 3000 }))
        await scene.cluster.until(() => call.state !== 'pending', stop === 'signal' ? 9000 : 3000)
        assert.equal(call.state, way === 'poll' ? 'CLIENT_CLOSED' : 'resolved')
        scene.assertWarned(new RegExp(`abandoned.* ${name} listener|${name} did not finish`), 1, 1)
      })
    }
  }

  row('a slow loop hands its partition over between two records', async (scene) => {
    const consumer = scene.consumer()
    let isInBody = false
    const revocations: boolean[] = []
    const listener = { onRevoked: () => void revocations.push(isInBody) }
    const body = async (offset: number): Promise<void> => {
      isInBody = true
      if (offset === 0) consumer.subscribe('out', listener)
      await scene.cluster.sleep(2500)
      isInBody = false
    }
    scene.follow(read(scene, consumer, 'stream', { body }))
    await scene.cluster.until(() => revocations.length > 0)
    assert.deepEqual([revocations, scene.seen], [[false], [0]])
    scene.follow(read(scene, scene.consumer(), 'stream'))
    await scene.assertAllFinish()
  })

  for (const to of ['t', undefined]) {
    row(`stream(${to}) takes no records after it was closed during a read`, async (scene) => {
      const consumer = scene.consumer()
      if (to === undefined) consumer.subscribe('t')
      const stream = consumer.stream(to)
      for (const _ of ALL) (await stream.next()).value?.ack()
      const pending = stream.next()
      await stream.return()
      await scene.application.fill(FIRST, 1)
      await scene.cluster.sleep(500)
      assert.equal((await pending).done, true)
      await using next = consumer.stream(to)
      assert.equal((await next.next()).value?.offset, ALL.length)
    })
  }

  for (const fault of ['throw', 'reject', 'hang', 'are slow'] as const) {
    row(`onCommit, close, load, onOffsetReset and onFailure that ${fault} do not stop a run`, async (scene) => {
      const acts = { throw: fail, reject: async () => fail(), hang: never, 'are slow': () => scene.cluster.sleep(1500) }
      const called = new Set<string>()
      const act = (name: string) => () => called.add(name) && acts[fault]()
      await scene.cluster.admin.alterConsumerGroupOffsets('g', [{ ...FIRST, offset: 99 }])
      const consumer = scene.consumer({
        interceptorClasses: [Object.fromEntries(['onCommit', 'close'].map((name) => [name, act(name)]))],
        valueDeserializer: { load: act('load'), deserialize: (bytes) => bytes },
        onOffsetReset: act('onOffsetReset')
      })
      const retrying = { retry: backoff(1), onFailure: act('onFailure') }
      scene.follow(
        consumer.run(
          't',
          ({ offset }, { attempt }) => (offset + attempt === 1 ? fail() : scene.seen.push(offset)),
          retrying
        )
      )
      await scene.assertAllFinish()
      assert.equal(called.size, 5)
    })
  }

  for (const fault of ['throws', 'hangs until it is cancelled', 'is slow'] as const) {
    row(`a transaction function that ${fault} writes each output once`, async (scene) => {
      const { kafka, cluster } = scene
      const consumer = scene.consumer({ enableAutoCommit: false, maxPollIntervalMs: 60_000 })
      consumer.subscribe('t')
      const controller = new AbortController()
      const acts = {
        throws: fail,
        'hangs until it is cancelled': () =>
          cluster
            .sleep(10)
            .then(() => controller.abort())
            .then(never),
        'is slow': () => cluster.sleep(10_000)
      }
      const copy = (act: () => unknown, signal?: AbortSignal) =>
        kafka.transaction(
          consumer,
          async ({ records, send }) => {
            for (const { offset } of records) await send('out', { value: String(offset) })
            await act()
          },
          { signal, timeoutMs: 5000 }
        )

      const first = scene.follow(copy(acts[fault], controller.signal))
      await cluster.until(() => first.state !== 'pending')
      assert.equal(first.state === 'resolved', fault === 'is slow')
      await copy(() => {})
      assert.equal(await scene.committed(), ALL.length)
      await cluster.sleep(100)
      assert.deepEqual(await cluster.values('out'), ALL.map(String))
    })
  }
}

// ---- cancellation

type Call = (consumer: Consumer, options: { signal?: AbortSignal; timeoutMs: number }) => Promise<unknown>

const CALLS: readonly [name: string, api: Parameters<Scene['cluster']['inject']>[0], call: Call][] = [
  ['poll', 'Fetch', (consumer, options) => consumer.poll(options)],
  ['position', 'OffsetFetch', (consumer, options) => consumer.position(FIRST, options)],
  ['commitSync', 'OffsetCommit', (consumer, options) => consumer.commitSync([{ ...FIRST, offset: 0 }], options)],
  ['committed', 'OffsetFetch', (consumer, options) => consumer.committed([FIRST], options)],
  ['beginningOffsets', 'ListOffsets', (consumer, options) => consumer.beginningOffsets([FIRST], options)],
  ['endOffsets', 'ListOffsets', (consumer, options) => consumer.endOffsets([FIRST], options)],
  [
    'offsetsForTimes',
    'ListOffsets',
    (consumer, options) => consumer.offsetsForTimes([{ ...FIRST, timestamp: 0 }], options)
  ],
  ['partitionsFor', 'Metadata', (consumer, options) => consumer.partitionsFor('t', options)],
  ['listTopics', 'Metadata', (consumer, options) => consumer.listTopics(options)],
  ['run', 'Fetch', (consumer, { signal }) => consumer.run(undefined, fail, { signal })],
  ['stream', 'Fetch', (consumer, { signal }) => consumer.stream(undefined, { signal }).next()]
]

for (const [name, api, call] of CALLS) {
  for (const moment of ['before queueing', 'in the queue', 'in flight', 'after a lost response'] as const) {
    scenario(`${name}, cancelled ${moment}, settles at once and loses no record`, async (scene) => {
      const { cluster } = scene
      const controller = new AbortController()
      const reason = new Error('cancelled')
      // A call is queued while its connection is being set up.
      const fault = cluster.inject(
        moment === 'in the queue' ? 'ApiVersions' : api,
        moment === 'after a lost response' ? { close: 'after' } : { delayMs: 1000 }
      )
      const consumer = scene.consumer()
      consumer.assign([FIRST])

      if (moment === 'before queueing') controller.abort(reason)
      const result = settled(call(consumer, { signal: controller.signal, timeoutMs: 9000 }))
      if (moment !== 'before queueing') await cluster.until(() => fault.count > 0).then(() => cluster.sleep(50))
      controller.abort(reason)
      fault.remove()
      assert.ok((await scene.application.measureMs(result)) < 300)
      assert.equal((await result).error, name === 'run' || name === 'stream' ? undefined : reason)

      consumer.assign([FIRST])
      scene.follow(consumer.run(undefined, ({ offset }) => scene.seen.push(offset)))
      await scene.assertAllFinish()
    })
  }
}

// ---- time limits and outages

scenario(
  'by default, a listener and a handler may take seven minutes',
  async (scene) => {
    const slow = () => scene.cluster.sleep(420_000)
    const consumer = scene.consumer({ maxPollIntervalMs: 300_000, fetchMaxWaitMs: 20_000, requestTimeoutMs: 30_000 })
    scene.follow(
      read(scene, consumer, 'run', { listener: { onAssigned: slow }, body: (offset) => offset === 0 && slow() })
    )
    await scene.cluster.sleep(840_000)
    await scene.assertAllFinish()
  },
  { groupProtocol: 'classic', heartbeatIntervalMs: 14_000 }
)

scenario('timeoutMs aborts and fails a hung attempt', async (scene) => {
  const signals: AbortSignal[] = []
  const consumer = scene.consumer()
  await assert.rejects(consumer.run('t', fail, { timeoutMs: 0 }), { code: 'INVALID_CONFIG' })
  scene.follow(
    consumer.run('t', ({ offset }, { signal }) => (signals.push(signal) === 1 ? never() : scene.seen.push(offset)), {
      timeoutMs: 1000,
      retry: backoff(1)
    })
  )
  await scene.assertAllFinish()
  assert.equal(signals[0].reason.name, 'TimeoutError')
})

scenario('a forgotten ack() is reported until it is made', async (scene) => {
  await using stream = scene.consumer().stream('t', { ack: 'manual' })
  const { value: forgotten } = await stream.next()
  scene.follow(Array.fromAsync(stream, (record) => record.ack()))
  await scene.cluster.sleep(INTERVAL_MS * 2)
  scene.assertWarned(/unacknowledged record of t-0 at offset 0/)
  forgotten?.ack()
  assert.equal(scene.kafka.health().oldest, undefined)
})

scenario('overlapping next() calls get the buffered records in order', async (scene) => {
  await using stream = scene.consumer().stream('t', { ack: 'manual' })
  await stream.next()
  await scene.cluster.sleep(1000)
  const results = await Promise.all([stream.next(), stream.next(), stream.next()])
  assert.deepEqual(
    results.map(({ value }) => value?.offset),
    [1, 2, 3]
  )
})

for (const retriable of [true, false]) {
  scenario(
    `a load that fails ${retriable ? 'temporarily creates no' : 'permanently creates'} dead letters`,
    async (scene) => {
      const endMs = scene.application.nowMs + 20_000
      let isLoaded = false
      const load = async (): Promise<void> => {
        if (scene.application.nowMs < endMs) throw Object.assign(new Error('no schema'), { retriable })
        isLoaded = true
      }
      const valueDeserializer = {
        load: () => (isLoaded ? undefined : load()),
        deserialize: (bytes: Buffer) => (isLoaded ? bytes : fail())
      }
      scene.follow(
        scene
          .consumer({ valueDeserializer })
          .run('t', ({ value, offset }) => value && scene.seen.push(offset), { retry: backoff(1), deadLetter: 'out' })
      )
      await scene.cluster.sleep(15_000)
      assert.equal(scene.kafka.health().isStalled, false)
      assert.equal(scene.kafka.health().waiting?.[0].kind, retriable ? 'schema' : undefined)
      if (retriable) scene.assertWarned(/waits until its schema can be loaded/, 1, 1)
      if (retriable) await scene.assertAllFinish()
      assert.equal((await scene.cluster.values('out')).length, retriable ? 0 : ALL.length)
    }
  )
}

scenario('a run whose first dead letter is due survives a three-minute outage', async (scene) => {
  let outage: Promise<void> | undefined
  const handler = ({ offset }: { offset: number }): void => {
    outage ??= scene.cluster.killBroker(1, 180_000)
    if (offset === 0) fail()
    scene.seen.push(offset)
  }
  const call = scene.follow(scene.consumer().run('t', handler, { deadLetter: 'out' }))
  await scene.cluster.until(() => scene.seen.includes(4) || call.state !== 'pending', 300_000)
  await outage
  assert.equal(call.state, 'pending')
  assert.deepEqual(await scene.cluster.values('out'), ['v0'])
})

scenario(
  'a dead letter topic that cannot be created ends the run, with the record and its error in the log',
  async (scene) => {
    scene.cluster.inject('CreateTopics', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    const call = scene.follow(scene.consumer().run('t', fail, { deadLetter: 'missing' }))
    await scene.cluster.until(() => call.state !== 'pending', 10_000)
    assert.equal(call.state, 'TOPIC_AUTHORIZATION_FAILED')
    scene.assertWarned(/t-0 at offset 0.*a bug.*missing: the run ends/)
  }
)

// ---- what counts as finished

for (const isSpread of [true, false]) {
  scenario(isSpread ? 'spreading a poll finishes its records' : 'toArray() finishes no records', async (scene) => {
    const consumer = scene.consumer()
    consumer.subscribe('t')
    const records = await consumer.poll(5000)
    assert.equal((isSpread ? [...records] : records.toArray()).length, ALL.length)
    await consumer.close()
    assert.equal(await scene.committed(), isSpread ? ALL.length : 0)
    assert.deepEqual(scene.warnings, [])
  })
}

scenario('a transaction that is too slow names its limits, and the next one commits its whole poll', async (scene) => {
  const consumer = scene.consumer({ enableAutoCommit: false, maxPollIntervalMs: 300_000 })
  consumer.subscribe('t')
  const slow = scene.kafka.transaction(
    consumer,
    async ({ records, send }) => {
      for (const { value } of records) await send('out', { value }).then(() => scene.cluster.sleep(16_000))
    },
    { timeoutMs: 5000, retries: 0 }
  )
  await assert.rejects(slow, /transaction\.timeout\.ms.*max\.poll\.records/)

  await scene.kafka.transaction(consumer, ({ records, send }) => send('out', { value: records.toArray()[0].value }), {
    timeoutMs: 5000
  })
  assert.equal(await scene.committed(), ALL.length)
})
