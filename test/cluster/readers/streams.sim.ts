// Streams' standbys, global tables and checkpoints, after their topic has lost what they need.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string } from '@odradek/client'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '@odradek/streams'
import { simulate } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import { CheckpointDetails } from '../../../packages/libraries/streams/src/state/checkpoint.ts'
import { StateFolder } from '../../../packages/libraries/streams/src/state/disk/state-folder.ts'
import { type Checkpoints, MemoryStorage } from '../../../packages/libraries/streams/src/state/task-storage.ts'
import { range, Topic } from './topic.ts'

const CHANGELOG = 'app-s-changelog'
const text = { key: string(), value: string() }
const table = (builder: StreamsBuilder) => builder.stream('in', text).toTable({ ...text, store: 's' })
const globalTable = (builder: StreamsBuilder) => builder.globalTable(CHANGELOG, { ...text, store: 's' })

async function withTopic(scenario: (topic: Topic) => Promise<void>): Promise<void> {
  await simulate(CALM, async (sim) => {
    const run = async (): Promise<void> => {
      const topic = await Topic.start(sim, CHANGELOG)
      const onFirstBroker = ['in', 'out', '__consumer_offsets', 'app-odradek-topology'].map(
        (name) =>
          ({
            name,
            replicasAssignments: { 0: [1] },
            configs: { 'cleanup.policy': ['in', 'out'].includes(name) ? 'delete' : 'compact' }
          }) as const
      )
      await topic.cluster.admin.createTopics(onFirstBroker)
      await scenario(topic)
    }
    await sim.complete(run(), { maxVirtualMs: 900_000 })
  })
}

async function start(
  topic: Topic,
  host: string,
  program: (builder: StreamsBuilder) => unknown,
  options: StreamsOptions = {}
) {
  const { world, rebuilds, errors } = topic.machine(host)
  const builder = new StreamsBuilder()
  program(builder)
  const consumer = { sessionTimeoutMs: 60_000, heartbeatIntervalMs: 500 }
  const { brokers } = topic.cluster
  const streams = new KafkaStreams(builder.build(), {
    applicationId: 'app',
    brokers,
    world,
    consumer,
    commitIntervalMs: 200,
    processingGuarantee: 'at_least_once',
    ...options
  })
  await streams.start()
  const entries = () => new Map(streams.keyValueStore('s', { staleStores: true }).all())
  return { streams, rebuilds, errors, entries }
}

async function send({ cluster }: Topic, keys: readonly string[], value: string | null): Promise<void> {
  await using producer = cluster.kafka.producer()
  await producer.sendBatch(
    'in',
    keys.map((key) => ({ key, value }))
  )
  await cluster.sleep(700)
}

test('a standby rebuilds after missed tombstones and after an unclean election, but not after missed values', () =>
  withTopic(async (topic) => {
    const { cluster } = topic
    await start(topic, 'active', table, { numStandbyReplicas: 1 })
    await send(topic, range(20), 'v')
    const standby = await start(topic, 'standby', table, { numStandbyReplicas: 1 })
    const expectRebuilds = async (count: number): Promise<void> => {
      await cluster.sleep(12_000)
      assert.deepEqual(standby.entries(), await topic.table())
      assert.deepEqual([standby.rebuilds.length, standby.errors], [count, []])
    }
    const pause = async (keys: readonly string[], value: string | null): Promise<void> => {
      cluster.sim.node('standby').suspend()
      await cluster.sleep(600)
      await send(topic, keys, value)
      await topic.compact()
      cluster.sim.node('standby').resume()
    }
    await expectRebuilds(0)

    using _denial = cluster.inject('DescribeConfigs', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    await pause(range(5), 'w')
    await expectRebuilds(0)
    await pause(range(5), null)
    await expectRebuilds(1)

    await topic.failOver({ isClean: false }, () => send(topic, range(5, 5), null))
    await topic.put(range(20, 100))
    await expectRebuilds(2)
  }))

test('no record is joined with a global table while it is rebuilt', () =>
  withTopic(async (topic) => {
    const { cluster } = topic
    const join = (builder: StreamsBuilder) =>
      builder
        .stream('in', text)
        .leftJoin(
          globalTable(builder),
          (key) => key,
          (_, found) => found ?? 'missing'
        )
        .to('out', text)
    await topic.put(['deleted'])
    for (const key of range(20)) await topic.put([key], 'found')
    const { streams, rebuilds, entries } = await start(topic, 'a', join, {
      consumer: { maxPartitionFetchBytes: 1, sessionTimeoutMs: 60_000 }
    })

    cluster.sim.node('a').suspend()
    await cluster.sleep(600)
    await topic.put(['deleted'], null)
    await topic.compact()
    using _slow = cluster.inject('Fetch', { delayMs: 100 })
    cluster.sim.node('a').resume()
    const querying = cluster
      .until(() => rebuilds.length > 0)
      .then(() => assert.throws(() => streams.keyValueStore('s').get('k19'), { code: 'STORE_UNAVAILABLE' }))
    for (const _ of range(6)) await send(topic, ['k19'], 'v')
    await querying

    await cluster.until(async () => (await cluster.values('out')).length === 6)
    assert.deepEqual(new Set(await cluster.values('out')), new Set(['found']))
    assert.deepEqual([rebuilds.length, entries().has('deleted')], [1, false])
  }))

test('a global table rebuilds after an election that returns to an earlier, longer history', () =>
  withTopic(async (topic) => {
    const { cluster } = topic
    const elect = async (from: number, to: number): Promise<void> => {
      await cluster.stopBroker(from)
      await cluster.restartBroker(to)
      await cluster.admin.electLeaders('UNCLEAN', [{ topic: CHANGELOG, partition: 0 }]).outcomes()
      await cluster.sleep(3000)
    }
    await topic.put(['shared'])
    await cluster.stopBroker(3)
    await topic.put(range(5), 'first history')
    await elect(2, 3)
    await topic.put(['second history'])
    const { entries, rebuilds } = await start(topic, 'a', globalTable)
    assert.deepEqual([...entries().keys()], ['second history', 'shared'])

    await elect(3, 2)
    assert.deepEqual([entries(), rebuilds.length], [await topic.table(), 1])
  }))

/** Replaces LMDB, which cannot run in virtual time. Only committed details survive a close. */
class DurableStorage extends MemoryStorage {
  readonly offsetSum = 0
  override readonly memory = new MemoryStorage()
  #saved: string | undefined

  override commit(checkpoints: Checkpoints): void {
    super.commit(checkpoints)
    this.#saved = this.details('s').encode('')
  }

  override async close(): Promise<void> {
    this.details('s').onCleared()
    Object.assign(this.details('s'), CheckpointDetails.decode(this.#saved, ''))
  }
}

for (const [kind, program] of Object.entries({ task: table, global: globalTable })) {
  test(`a ${kind} store on disk is rebuilt after an unclean election, although its topic has grown again`, (t) => {
    const storage = new DurableStorage()
    for (const method of ['openTask', 'openGlobal'] as const)
      t.mock.method(StateFolder.prototype, method, async () => storage)

    return withTopic(async (topic) => {
      const configs = [{ op: 'SET', name: 'delete.retention.ms', value: '86400000' }] as const
      await topic.cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: CHANGELOG, ops: configs }])
      const rebuildCounts: number[] = []
      const run = async (keys: readonly string[], value: string | null): Promise<void> => {
        const { streams, rebuilds, entries } = await start(topic, 'a', program, { stateDir: '/state' })
        if (kind === 'task') await send(topic, keys, value)
        else await topic.put(keys, value)
        await topic.cluster.sleep(1000)
        assert.deepEqual(entries(), await topic.table())
        await streams.close()
        rebuildCounts.push(rebuilds.length)
      }

      await topic.failOver({ isClean: true }, () => run(range(20), 'v'))
      await topic.failOver({ isClean: true }, () => run(range(5), 'w'))
      await topic.failOver({ isClean: false }, () => run(range(5), null))
      await topic.put(range(20, 100))
      await run(['last'], 'v')
      await run(['last'], 'w')
      assert.deepEqual(rebuildCounts, [0, 0, 0, 1, 0])
    })
  })
}

for (const { cause, value, isSuspect, rebuildCount } of [
  { cause: 'missed values', value: 'w', isSuspect: false, rebuildCount: 0 },
  { cause: 'missed tombstones', value: null, isSuspect: false, rebuildCount: 1 },
  { cause: 'a rebuild that 0.11 has deferred', value: 'w', isSuspect: true, rebuildCount: 1 }
]) {
  test(`an old store on disk is rebuilt only if it may keep deleted keys (${cause})`, (t) => {
    const storage = new DurableStorage()
    t.mock.method(StateFolder.prototype, 'openTask', async () => storage)

    return withTopic(async (topic) => {
      const before = await start(topic, 'a', table, { stateDir: '/state' })
      await send(topic, range(5), 'v')
      await before.streams.close()
      await topic.put(range(2), value)
      await topic.compact()
      storage.details('s').isSuspect = isSuspect

      const { rebuilds, entries } = await start(topic, 'a', table, { stateDir: '/state' })
      await send(topic, ['last'], 'v')
      assert.deepEqual([rebuilds.length, entries()], [rebuildCount, await topic.table()])
    })
  })
}

test("a store on disk is reused after a reassignment that keeps its changelog's leader", (t) => {
  const storage = new DurableStorage()
  t.mock.method(StateFolder.prototype, 'openTask', async () => storage)

  return withTopic(async (topic) => {
    const { cluster } = topic
    const before = await start(topic, 'a', table, { stateDir: '/state' })
    await send(topic, range(5), 'v')
    await cluster.admin.alterPartitionReassignments([{ topic: CHANGELOG, partition: 0, targetReplicas: [2, 1] }])
    await cluster.until(async () => (await cluster.admin.listPartitionReassignments()).size === 0)
    await send(topic, range(5), 'w')
    await before.streams.close()

    const { rebuilds, entries } = await start(topic, 'a', table, { stateDir: '/state' })
    await send(topic, ['last'], 'v')
    assert.deepEqual([rebuilds, entries()], [[], await topic.table()])
  })
})

for (const processingGuarantee of ['at_least_once', 'exactly_once_v2'] as const) {
  test(`a store on disk is reused after reassignments and crashes (${processingGuarantee})`, (t) => {
    const storage = new DurableStorage()
    t.mock.method(StateFolder.prototype, 'openTask', async () => storage)

    return withTopic(async (topic) => {
      const { cluster } = topic
      const ops = [{ op: 'SET', name: 'delete.retention.ms', value: '86400000' }] as const
      await cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: CHANGELOG, ops }])
      const options = {
        stateDir: '/state',
        processingGuarantee,
        consumer: { sessionTimeoutMs: 6000, heartbeatIntervalMs: 500 }
      }
      // The first two replace a follower, the others also the leader.
      const steps = [
        [[2, 1], 18],
        [[2, 3], 3],
        [[1, 3], 18],
        [[3, 2], 30]
      ] as const
      let app = await start(topic, 'a', table, options)
      for (const [targetReplicas, sendCount] of steps) {
        await cluster.until(() => app.streams.state === 'RUNNING')
        await send(topic, range(5), 'v')
        await cluster.admin.alterPartitionReassignments([{ topic: CHANGELOG, partition: 0, targetReplicas }])
        for (const key of range(sendCount)) await send(topic, [key], 'w')
        await app.streams.close({ timeoutMs: 0 }).catch(() => {})
        await cluster.sleep(7000)

        app = await start(topic, 'a', table, options)
        await send(topic, ['last'], 'v')
        assert.deepEqual(app.rebuilds, [], String(targetReplicas))
        assert.equal(storage.details('s').leaderEpochs.length, 1)
      }
    })
  })
}

test('a checkpoint without leader epochs, as 0.9 wrote it, opens without a rebuild', (t) => {
  const storage = new DurableStorage()
  t.mock.method(StateFolder.prototype, 'openTask', async () => storage)

  return withTopic(async (topic) => {
    const before = await start(topic, 'a', table, { stateDir: '/state' })
    await send(topic, range(5), 'v')
    await before.streams.close()
    storage.details('s').leaderEpochs = []

    const { rebuilds, entries } = await start(topic, 'a', table, { stateDir: '/state' })
    assert.deepEqual([rebuilds, entries().size], [[], 5])
  })
})

test('reassignments rebuild neither a standby, nor its task after a failover, nor a global table', () =>
  withTopic(async (topic) => {
    const { cluster } = topic
    const active = await start(topic, 'active', table, { numStandbyReplicas: 1 })
    await send(topic, range(5), 'v')
    const standby = await start(topic, 'standby', table, { numStandbyReplicas: 1 })
    const global = await start(topic, 'global', globalTable, { applicationId: 'other' })
    // The first replaces a follower, the second the leader, and the third all replicas.
    for (const targetReplicas of [[2, 1], [1, 3], [2]]) {
      await cluster.admin.alterPartitionReassignments([{ topic: CHANGELOG, partition: 0, targetReplicas }])
      await cluster.until(async () => (await cluster.admin.listPartitionReassignments()).size === 0)
      await send(topic, range(3), String(targetReplicas))
    }
    await active.streams.close({ leaveGroup: true })
    await cluster.sleep(3000)
    await send(topic, ['last'], 'v')

    const expected = await topic.table()
    assert.ok(expected.has('last'))
    for (const { rebuilds, entries } of [standby, global]) assert.deepEqual([rebuilds, entries()], [[], expected])
  }))

test('a changelog without a leader delays no more than one commit in ten seconds', (t) => {
  t.mock.method(StateFolder.prototype, 'openTask', async () => new DurableStorage())

  return withTopic(async (topic) => {
    const { cluster } = topic
    const program = (builder: StreamsBuilder) => {
      const input = builder.stream('in', text)
      input.filter((key) => key === 'logged').toTable({ ...text, store: 's' })
      input
        .toTable({ ...text, store: 'unlogged', logging: false })
        .toStream()
        .to('out', text)
    }
    const { errors } = await start(topic, 'a', program, { stateDir: '/state' })
    await send(topic, ['first'], 'v')
    const listOffsets = t.mock.method(Object.getPrototypeOf(cluster.admin), 'listOffsets')
    for (let round = 0; round < 5; round++) await send(topic, ['logged'], 'v')
    assert.ok(listOffsets.mock.callCount() <= 1, `${listOffsets.mock.callCount()} requests`)

    for (const id of [2, 3]) await cluster.stopBroker(id)
    let delayedCount = 0
    for (const key of range(10)) {
      await send(topic, [key], 'v')
      if (String((await cluster.read('out')).at(-1)?.rawKey) !== key) delayedCount++
    }
    assert.ok(delayedCount <= 1, `${delayedCount} delayed results`)
    assert.deepEqual(errors, [])
  })
})
