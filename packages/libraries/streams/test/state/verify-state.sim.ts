// Restarts of an application whose stores outlive it, against a broker in virtual time.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import { CheckpointDetails } from '../../src/state/checkpoint.ts'
import { keyValueStore } from '../../src/state/create-store.ts'
import { StateFolder } from '../../src/state/disk/state-folder.ts'
import { type Checkpoints, MemoryStorage } from '../../src/state/task-storage.ts'
import { atLeastOnce, type Program, SimulatedCluster, text } from '../simulated.ts'

const CHANGELOG = 'app-s-changelog'
const RETENTION_MS = 60_000
const programs: Record<string, Program> = {
  task: (builder) => builder.stream('in', text).toTable({ ...text, store: 's' }),
  global: (builder) => builder.globalTable(CHANGELOG, { ...text, store: 's' })
}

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

for (const [kind, program] of Object.entries(programs)) {
  test(`a ${kind} store renews its checkpoint, and is reused at any age unless its changelog was recreated`, async (t) => {
    const storage = new DurableStorage()
    for (const method of ['openTask', 'openGlobal'] as const)
      t.mock.method(StateFolder.prototype, method, async () => storage)

    await simulate(CALM, async (sim) => {
      const cluster = await SimulatedCluster.start(sim, { in: 1 })
      const complete = <T>(promise: PromiseLike<T>) => sim.complete(Promise.resolve(promise), { maxVirtualMs: 300_000 })
      const create = (policy: string) => {
        const configs = { 'cleanup.policy': policy, 'delete.retention.ms': String(RETENTION_MS) }
        return complete(cluster.admin.createTopics([{ name: CHANGELOG, numPartitions: 1, configs }]))
      }
      /** Returns the keys of the store and the number of restored records. */
      const restart = async (newKeys: string, { awayMs = 0, runMs = 0 } = {}): Promise<string> => {
        for (const key of newKeys) await complete(cluster.send(CHANGELOG, [[key, 'v']]))
        await complete(cluster.sleep(awayMs))
        let restored = 0
        const stateRestoreListener = { onRestoreEnd: (_: unknown, __: string, count: number) => (restored += count) }
        const streams = cluster.instance('a', program, { ...atLeastOnce, stateDir: '/state', stateRestoreListener })
        await complete(streams.start().then(() => cluster.sleep(runMs)))
        const keys = Array.from(streams.keyValueStore('s').all(), ([key]) => key).join('')
        await complete(streams.close())
        return `${keys} ${restored}`
      }

      const ageMs = () => sim.node('a').world.clock.now() - (storage.details('s').upToDateMs ?? 0)

      await create('compact')
      assert.equal(await restart('a', { runMs: 1.2 * RETENTION_MS }), 'a 1')
      assert.ok(ageMs() < RETENTION_MS, 'quiet but running')
      assert.equal(await restart('b'), 'ab 1')
      assert.equal(await restart('', { awayMs: RETENTION_MS }), 'ab 0', 'away, but has missed nothing')
      assert.ok(ageMs() < RETENTION_MS, 'the start has renewed the checkpoint')
      assert.equal(await restart('c'), 'abc 1')
      assert.equal(await restart('d', { awayMs: RETENTION_MS }), 'abcd 1', 'away and behind, without compaction')
      {
        using _denial = cluster.inject('DescribeConfigs', { error: 'TOPIC_AUTHORIZATION_FAILED' })
        assert.equal(await restart('e'), 'abcde 1', 'without the permission to read the retention')
      }

      await complete(cluster.admin.deleteTopics([CHANGELOG]))
      await create('delete')
      assert.equal(await restart('tuvwxy'), 'tuvwxy 6', 'recreated and longer')
      assert.equal(await restart('z', { awayMs: RETENTION_MS }), 'tuvwxyz 1', 'not compacted')
    })
  })
}

for (const groupProtocol of ['classic', 'streams'] as const) {
  test(`an in-memory task that becomes a standby continues at its offset (${groupProtocol})`, async () => {
    await simulate(CALM, async (sim) => {
      const cluster = await SimulatedCluster.start(sim, { in: 2 }, 1, { 'group.streams.num.standby.replicas': '1' })
      const startOffsets: number[] = []
      const standbyUpdateListener = { onUpdateStart: (_: unknown, __: string, at: number) => startOffsets.push(at) }
      const options = {
        groupProtocol,
        commitIntervalMs: 500,
        ...(groupProtocol === 'classic' && { numStandbyReplicas: 1 })
      }
      const producer = cluster.kafka.producer()
      const send = (key: string) =>
        producer.sendBatch(
          'in',
          [0, 1].map((partition) => ({ key: key + partition, value: 'v', partition }))
        )

      const run = async (): Promise<void> => {
        await using first = cluster.instance('a', programs.task, { ...options, standbyUpdateListener })
        await first.start()
        await send('a')
        await cluster.until(
          async () => (await cluster.committed('in', 0)) === 1 && (await cluster.committed('in', 1)) === 1
        )
        await using second = cluster.instance('b', programs.task, options)
        await second.start()
        await cluster.until(() => startOffsets.length > 0)
        assert.deepEqual(startOffsets, [1])
        await send('b')
        await cluster.until(() => [...first.keyValueStore('s', { staleStores: true }).all()].length === 4)
      }
      await sim.complete(run())
    })
  })
}

test('a store with a reused changelog does not adopt the local state that 0.5 left under its name', async (t) => {
  const storage = new DurableStorage()
  storage.open(keyValueStore('other')).set('x', Buffer.alloc(9))
  storage.commit(new Map([['other', 1]]))
  t.mock.method(StateFolder.prototype, 'openTask', async () => storage)

  const program: Program = (builder) => {
    builder.table('in', { ...text, store: 'other' })
    const topology = builder.build().reuseChangelog({ store: 'other', previousStore: 's' })
    t.mock.method(builder, 'build', () => topology)
  }
  await simulate(CALM, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, { in: 1, [CHANGELOG]: 1 })
    await sim.complete(cluster.send(CHANGELOG, [['a', 'v']]))
    const streams = cluster.instance('a', program, { ...atLeastOnce, stateDir: '/state' })
    await sim.complete(streams.start())
    assert.deepEqual([...streams.keyValueStore('other').all()], [['a', 'v']])
    await sim.complete(streams.close())
  })
})
