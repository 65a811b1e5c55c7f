// `kafka.health()` tells a stalled application from an unreachable cluster.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '../../src/index.ts'
import { workTracker } from '../../src/internal.ts'
import { ALL, FIRST, never, type Scene, scenario } from './consumer-scene.ts'

const OUTAGE_MS = 60_000
const LIMIT = { stalledAfterMs: 15_000 }

const OUTAGES: Record<string, (scene: Scene) => Promise<void>> = {
  'the broker is down': ({ cluster }) => cluster.killBroker(1, OUTAGE_MS),
  async 'the network drops all packets'({ cluster }) {
    using _ = cluster.cutOff('application')
    await cluster.sleep(OUTAGE_MS)
  },
  async 'writes are refused'({ cluster }) {
    using _ = cluster.inject('Produce', { error: 'NOT_ENOUGH_REPLICAS' })
    await cluster.sleep(OUTAGE_MS)
  }
}

for (const [name, begin] of Object.entries(OUTAGES)) {
  scenario(`a handler that awaits a send while ${name} is not stalled, but a hung one is`, async (scene) => {
    const { kafka, cluster } = scene
    const producer = kafka.producer({ requestTimeoutMs: 30_000 })
    await producer.send('out', { value: 'first' })
    let outage: Promise<void> | undefined
    let isSent = false
    const handler = async (): Promise<void> => {
      outage ??= begin(scene)
      await producer.send('out', { value: 'second' })
      await cluster.sleep(5000)
      isSent = true
      await never()
    }
    scene.follow(scene.consumer({ requestTimeoutMs: 30_000 }).run('t', handler))

    const readiness: boolean[] = []
    for (let second = 0; second < 180 && !isSent; second++) {
      const { isStalled, isReachable } = kafka.health(LIMIT)
      assert.equal(isStalled, false, `after ${second} s`)
      if (readiness.at(-1) !== isReachable) readiness.push(isReachable)
      await cluster.sleep(1000)
    }
    await outage
    assert.deepEqual(readiness, name === 'writes are refused' ? [true] : [true, false, true])
    await cluster.until(() => kafka.health(LIMIT).isStalled, 45_000)
    assert.partialDeepStrictEqual(kafka.health().oldest, { kind: 'handler', topic: 't', partition: 0, offset: 0 })
  })
}

for (const hasClient of [true, false]) {
  scenario(
    `readiness follows the cluster with ${hasClient ? 'an idle' : 'no'} client`,
    async ({ kafka, cluster, warnings }) => {
      if (hasClient) kafka.producer()
      assert.equal(kafka.health().isReachable, false)
      await cluster.until(() => kafka.health().isReachable, 1000)
      {
        using _ = cluster.cutOff('application')
        await cluster.until(() => !kafka.health().isReachable, 11_000)
      }
      await cluster.until(() => kafka.health().isReachable, 6000)
      await kafka.close()
      assert.equal(kafka.health().isReachable, false)
      assert.deepEqual(warnings, [])
    }
  )
}

test('tracked work does not keep the process alive', async () => {
  await using kafka = new Kafka({ brokers: '127.0.0.1:1' })
  const tracker = workTracker(kafka.admin())
  const before = process.getActiveResourcesInfo()
  tracker.begin({ kind: 'callback' })
  assert.deepEqual(process.getActiveResourcesInfo(), before)
  assert.equal(tracker.unfinished().length, 1)
})

scenario('transactions that queue behind a hung one do not hide it', async (scene) => {
  const { kafka, cluster } = scene
  const producer = kafka.producer({ transactionalId: 'shop' })
  scene.follow(producer.transaction(never))
  for (let second = 0; second < 20; second++) {
    scene.follow(producer.transaction((tx) => tx.send('out', { value: 'queued' })))
    await cluster.sleep(1000)
  }
  assert.partialDeepStrictEqual(kafka.health(LIMIT), { isStalled: true, oldest: { kind: 'transaction function' } })
})

for (const groupProtocol of ['classic', 'consumer'] as const) {
  scenario(
    `${groupProtocol}: neither a long poll nor a delayed join hides a hung handler`,
    async (scene) => {
      const { kafka, cluster } = scene
      scene.follow(scene.consumer().run('t', never))
      await cluster.until(() => kafka.health().oldest?.kind === 'handler')
      scene.follow(scene.consumer().run('t', never))
      scene.follow(
        scene.consumer({ groupId: 'idle', fetchMaxWaitMs: 10_000, requestTimeoutMs: 30_000 }).run('out', never)
      )
      await cluster.until(() => kafka.health(LIMIT).isStalled, 20_000)
    },
    { groupProtocol, maxPollIntervalMs: 60_000 }
  )
}

scenario('an application whose topic has become quiet has no unfinished work', async (scene) => {
  const { kafka, cluster, seen } = scene
  const loop = async (): Promise<void> => {
    for await (const record of scene.consumer({ groupId: 'loop' }).stream('t')) {
      seen.push(record.offset)
      record.ack()
    }
  }
  const transact = async (): Promise<void> => {
    const consumer = scene.consumer({ enableAutoCommit: false, isolationLevel: 'read_committed' })
    consumer.subscribe(['t'])
    for (;;)
      await kafka.transaction(consumer, async ({ records }) => seen.push(...[...records].map(({ offset }) => offset)))
  }
  const run = scene.consumer({ groupId: 'run' }).run('t', ({ offset }) => void seen.push(offset))
  const calls = [loop(), transact(), run].map((call) => scene.follow(call))
  await cluster.until(() => seen.length === 15)
  await cluster.sleep(15_000)
  assert.deepEqual(kafka.health(), { isStalled: false, isReachable: true, oldest: undefined })
  assert.deepEqual([scene.warnings, calls.filter(({ state }) => state !== 'pending')], [[], []])
})

for (const groupId of [undefined, 'g']) {
  scenario(
    `a reader ${groupId ? 'with a group must' : 'without a group need not'} acknowledge records`,
    async (scene) => {
      const { kafka, cluster, seen } = scene
      const consumer = scene.consumer({ groupId })
      consumer.assign([FIRST])
      const feed = consumer.stream(undefined, { ack: 'manual' }).toReadable()
      feed.on('data', ({ offset }) => seen.push(offset))
      await cluster.sleep(20_000)
      assert.deepEqual([seen, kafka.health(LIMIT).isStalled], [ALL, groupId !== undefined])
    }
  )
}

const NEIGHBOURS: Record<string, { stalledByMs: number; start: (scene: Scene) => Promise<() => unknown> }> = {
  'a lingering producer': {
    stalledByMs: 18_000,
    async start({ kafka, cluster }) {
      await cluster.admin.createTopics([{ name: 'wide', numPartitions: 6 }])
      const producer = kafka.producer({ lingerMs: 5000 })
      let count = 0
      return () => producer.send('wide', { partition: count++ % 6, value: 'typing' })
    }
  },
  'a producer whose topic is missing': {
    stalledByMs: 28_000,
    async start({ kafka }) {
      const producer = kafka.producer({ maxBlockMs: 10_000 })
      return () => producer.send('missing', { value: 'lost' })
    }
  },
  'a group that waits for an open transaction': {
    stalledByMs: 18_000,
    async start(scene) {
      const producer = scene.cluster.kafka.producer({ transactionalId: 'open' })
      await producer.initTransactions()
      producer.beginTransaction()
      await producer.sendOffsetsToTransaction([{ ...FIRST, offset: 1 }], 'waiting')
      scene.follow(scene.consumer({ groupId: 'waiting' }).run('t', () => assert.fail('the group has no position')))
      return () => {}
    }
  }
}

for (const [name, { stalledByMs, start }] of Object.entries(NEIGHBOURS)) {
  scenario(`${name} does not hide a hung handler`, async (scene) => {
    const { kafka, cluster } = scene
    const step = await start(scene)
    scene.follow(scene.consumer().run('t', never))
    for (let elapsedMs = 0; elapsedMs < stalledByMs; elapsedMs += 1000) {
      scene.follow(Promise.resolve(step()))
      await cluster.sleep(1000)
    }
    assert.partialDeepStrictEqual(kafka.health(LIMIT), { isStalled: true, oldest: { kind: 'handler' } })
  })
}

const WAITS: Record<string, (scene: Scene) => Promise<unknown>> = {
  'a send to a missing topic': ({ kafka }) => kafka.producer({ maxBlockMs: 30_000 }).send('missing', { value: 'a' }),
  'a full batch that is refused before its linger ends'({ kafka, cluster }) {
    cluster.inject('Produce', { error: 'NOT_ENOUGH_REPLICAS' })
    return kafka.producer({ lingerMs: 60_000, batchSize: 10 }).send('out', { value: 'a'.repeat(100) })
  }
}

for (const [name, wait] of Object.entries(WAITS)) {
  scenario(`a handler that awaits ${name} is not stalled`, async (scene) => {
    scene.follow(scene.consumer().run('t', () => wait(scene)))
    await scene.cluster.sleep(28_000)
    assert.partialDeepStrictEqual(scene.kafka.health(LIMIT), { isStalled: false, oldest: { kind: 'handler' } })
  })
}

scenario(
  'with assign, a hung loop over polled records is stalled, but a reader that has stopped is not',
  async (scene) => {
    const { kafka, cluster } = scene
    const poll = () => {
      const consumer = scene.consumer({ groupId: undefined })
      consumer.assign([FIRST])
      return consumer.poll(5000)
    }
    assert.equal((await poll()).toArray().length, ALL.length)
    const [first] = await poll()
    assert.equal(first.offset, 0)
    await cluster.sleep(20_000)
    assert.equal(kafka.health(LIMIT).oldest, undefined)

    const hang = async (): Promise<void> => {
      for (const _ of await poll()) await never()
    }
    scene.follow(hang())
    await cluster.sleep(20_000)
    assert.partialDeepStrictEqual(kafka.health(LIMIT), { isStalled: true, oldest: { kind: 'poll loop', ...FIRST } })
  }
)
