import assert from 'node:assert/strict'
import { test } from 'node:test'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { AbandonedCopies, deleteSegments } from '../../src/remote/copy/delete-segments.ts'
import { RemoteCache } from '../../src/remote/read/remote-cache.ts'
import { RepeatedTask } from '../../src/remote/repeated-task.ts'
import { scriptedCluster } from '../support/scripted-cluster.ts'

test('a failed load is not kept, and neither it nor an idle entry holds the share of reading ahead', async () => {
  const world = new VirtualWorld()
  const cache = new RemoteCache(world.clock, () => 400)
  const fail = () => Promise.reject(new Error('away'))
  const readAhead = (key: string) => cache.readAhead(key, 100, async () => ({ sizeInBytes: 100 }))
  void cache.get('a', fail)
  cache.readAhead('b', 100, fail)
  await world.settle()
  assert.deepEqual([cache.has('a'), readAhead('c'), readAhead('d')], [false, true, false])
  await world.advance(10)
  cache.trim(10)
  assert.deepEqual([cache.sizeInBytes, readAhead('d')], [0, true])
})

test('a failing task waits longer each time, also when it is woken, and starts afresh after a success', async () => {
  const { world, cluster, request } = scriptedCluster(['lost', 'lost', 'lost', 0, 'lost'], () => ({}), {
    'remote.log.manager.task.retry.jitter': '0',
    'remote.log.manager.task.retry.backoff.max.ms': '1500'
  })
  const times: number[] = []
  const closing = new AbortController()
  const work = async (): Promise<void> => {
    times.push(world.clock.monotonicMs())
    await request()
  }
  const task = new RepeatedTask(cluster as never, '', work, closing.signal)
  await world.advance(100)
  task.wake()
  assert.equal(task.heldUp?.reason, 'lost')
  await world.advance(3_000)
  assert.equal(task.heldUp, undefined)
  await world.advance(31_000)
  closing.abort()
  assert.deepEqual([times, world.pendingTimers], [[0, 500, 1_500, 3_000, 33_000, 33_500], 0])
})

test('a segment whose objects were not deleted is not finished, and an abandoned copy is deleted later', async () => {
  const states = new Map<string, string>()
  const deleted: string[] = []
  let failing = 'a'
  const services = {
    world: new VirtualWorld(),
    config: {},
    metadata: {
      segments: () => ({ segment: (id: string) => ({ state: states.get(id) ?? 'COPY_SEGMENT_STARTED' }) }),
      publish: (updates: { segmentId: string; state: string }[]) =>
        updates.map(({ segmentId, state }) => states.set(segmentId, state))
    },
    storage: {
      deleteSegment: async ({ segmentId }: { segmentId: string }) =>
        segmentId === failing ? assert.fail('away') : deleted.push(segmentId)
    },
    traffic: { count: (_: string, __: string, call: () => unknown) => call() },
    limits: { deletions: { run: (call: () => unknown) => call() } }
  } as never
  const [a, b] = ['a', 'b'].map((segmentId) => ({ segmentId, topicIdPartition: {} }) as never)
  await assert.rejects(
    deleteSegments(services, [a, b], () => true),
    /away/
  )
  assert.deepEqual([...states.values()], ['DELETE_SEGMENT_STARTED', 'DELETE_SEGMENT_FINISHED'])
  const abandoned = new AbandonedCopies()
  await abandoned.delete(services, a)
  await assert.rejects(abandoned.retry(services), /away/)
  failing = ''
  await abandoned.retry(services)
  await abandoned.retry(services)
  assert.deepEqual(deleted, ['b', 'a'])
})

test('the cache evicts spent entries first, and then those that were unused for longest', async () => {
  const evicted: number[] = []
  const cache = new RemoteCache(
    new VirtualWorld().clock,
    () => 340,
    ({ sizeInBytes }) => evicted.push(sizeInBytes - 80)
  )
  const use = async (...keys: number[]) => {
    for (const key of keys) await cache.get(String(key), async () => ({ sizeInBytes: 80 + key }))
  }
  cache.readAhead('1', 81, async () => ({ sizeInBytes: 81 }))
  await use(1, 2, 3, 4)
  for (const key of '139') cache.markSpent(key)
  await use(1, 5, 6, 7)
  assert.deepEqual([evicted, cache.sizeInBytes, cache.has('2')], [[3, 2, 4], 339, false])
  assert.deepEqual(
    ['a', 'b'].map((key) => cache.readAhead(key, 80, () => new Promise(() => {}))),
    [true, false]
  )
})

test('a task that is woken while it runs goes on at once, without overlapping itself or outlasting its end', async () => {
  const { world, cluster } = scriptedCluster([], () => ({}))
  const times: number[] = []
  const closing = new AbortController()
  const work = (): Promise<void> => {
    times.push(world.clock.monotonicMs())
    return new Promise((resolve) => world.timers.schedule(100, resolve))
  }
  const task = new RepeatedTask(cluster as never, '', work, closing.signal)
  for (const ms of [50, 950, 30_150]) {
    await world.advance(ms)
    task.wake()
  }
  closing.abort()
  await world.advance(100_000)
  assert.deepEqual(times, [0, 100, 1000, 31_100])
})
