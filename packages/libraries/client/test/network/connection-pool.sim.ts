import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'

const IDLE_MS = 60_000
const SHARE_SETTINGS = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

/** A client whose clocks can advance without its timers, as during a freeze. */
function connect(cluster: SimulatedCluster, connectionsMaxIdleMs = IDLE_MS) {
  const { world } = cluster.sim.node('function')
  const skippedMs = { wall: 0, monotonic: 0 }
  const clock = {
    now: () => world.clock.now() + skippedMs.wall,
    monotonicMs: () => world.clock.monotonicMs() + skippedMs.monotonic
  }
  const counts = { connects: 0 }
  const network = {
    ...world.network,
    connect: (options: Parameters<typeof world.network.connect>[0]) => {
      counts.connects++
      return world.network.connect(options)
    }
  }
  const kafka = cluster.connect({ ...world, clock, network }, { connectionsMaxIdleMs, enableMetricsPush: false })
  return { kafka, skippedMs, counts }
}

test('an expired connection is replaced before its timer fires, by either clock', () =>
  withCluster({ topics: { a: 1 } }, async (cluster) => {
    const { kafka, skippedMs, counts } = connect(cluster)
    const [producer, admin] = [kafka.producer(), kafka.admin()]
    const countConnects = async (clock: 'wall' | 'monotonic', ms: number) => {
      // A connection becomes idle only after it has delivered its last response.
      await cluster.sleep(1)
      skippedMs[clock] += ms
      counts.connects = 0
      await Promise.all([producer.send('a', { value: 'tea' }), admin.describeCluster()])
      return counts.connects
    }
    await countConnects('wall', 0)

    for (const clock of ['wall', 'monotonic'] as const) {
      assert.deepEqual([await countConnects(clock, IDLE_MS - 1000), await countConnects(clock, IDLE_MS)], [0, 2])
    }
    assert.equal(await countConnects('wall', -2 * IDLE_MS), 0)
    await kafka.close()
  }))

test('a step of the wall clock fails no request in flight', () =>
  withCluster({ topics: { a: 2 } }, async (cluster) => {
    const { kafka, skippedMs, counts } = connect(cluster)
    const producer = kafka.producer({ enableIdempotence: false, retries: 0 })
    await producer.send('a', { value: 'first' })

    let later: Promise<unknown> | undefined
    void cluster.before('Produce', () => {
      skippedMs.wall += 2 * IDLE_MS
      later = producer.send('a', { partition: 1, value: 'later' })
      return cluster.sleep(100)
    })
    await producer.send('a', { partition: 0, value: 'in flight' })
    await later
    assert.equal(counts.connects, 1)
    await kafka.close()
  }))

test('a step of the wall clock releases no records of a share consumer', () =>
  withCluster({ topics: { a: 1 }, settings: SHARE_SETTINGS }, async (cluster) => {
    const { kafka, skippedMs, counts } = connect(cluster)
    const consumer = kafka.shareConsumer({ groupId: 'g' })
    await consumer.subscribe(['a'])
    const producer = cluster.kafka.producer()
    await cluster.until(async () => {
      await producer.send('a', { value: 'tea' })
      return (await consumer.poll({ timeoutMs: 1000 })).count > 0
    })
    await cluster.sleep(1000)

    skippedMs.wall += 2 * IDLE_MS
    counts.connects = 0
    await consumer.commitSync()
    assert.equal(counts.connects, 0)
    await kafka.close()
  }))

test('a member of a classic group resumes without a warning after a long freeze', () =>
  withCluster({ topics: { a: 1 } }, async (cluster) => {
    const { world, warnings } = cluster.machine('service')
    const producer = cluster.kafka.producer()
    const consumer = cluster
      .connect(world)
      .consumer({ groupId: 'g', groupProtocol: 'classic', autoOffsetReset: 'earliest' })
    const values = new Set<string>()
    void consumer.run('a', ({ value }) => void values.add(String(value)))
    await producer.send('a', { value: 'before' })
    await cluster.until(() => values.has('before'))

    // The automatic commit of the record is due after the freeze, when the broker has expired the member.
    cluster.sim.skip(20 * 60_000)
    await producer.send('a', { value: 'after' })
    await cluster.until(() => values.has('after'))
    assert.deepEqual(warnings, [])
  }))

test('a client that keeps no idle connections still sends', () =>
  withCluster({ topics: { a: 1 } }, async (cluster) => {
    const { kafka } = connect(cluster, 0)
    assert.equal((await kafka.producer().send('a', { value: 'tea' })).offset, 0)
    await kafka.close()
  }))

test('a transaction and a queue replace their expired connections', () =>
  withCluster({ topics: { a: 1 }, settings: SHARE_SETTINGS }, async (cluster) => {
    const { kafka, skippedMs, counts } = connect(cluster)
    const producer = kafka.producer({ transactionalId: 't' })
    const queue = kafka.queue('jobs')
    for (const write of [() => producer.transaction(({ send }) => send('a', { value: 'tea' })), () => queue.add(1)]) {
      await write()
      skippedMs.wall += IDLE_MS
      counts.connects = 0
      await write()
      assert.notEqual(counts.connects, 0)
    }
    await kafka.close()
  }))
