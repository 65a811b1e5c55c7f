import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeLoadReport, REPORT_INTERVAL_MS } from '@odradek/metadata'
import type { LogManager } from '@odradek/storage'
import { partial, type Some } from '@odradek/testkit/partial'
import { BrokerLoads } from '../../src/lifecycle/broker-loads.ts'
import type { ReplicaManager } from '../../src/replica/replica-manager.ts'
import { configWith, createWorld, directoryOf, fail, never, TOPIC_ID } from '../support/virtual-node.ts'

const GB = 1e9

/** Four logs of 20 GB on a disk that is 90% full, beside an empty disk. */
function createLoads(overrides: Record<string, string> = { 'odradek.balance.enable': 'true' }) {
  const world = createWorld()
  const disks = ['/data', '/second'].map((path, at) => ({
    path,
    directoryId: directoryOf(at),
    isStalled: false,
    isWritable: true,
    totalBytes: 100 * GB,
    freeBytes: (at === 0 ? 10 : 100) * GB
  }))
  const partitions = [0, 1, 2, 3].map((partition) => ({
    topic: 'events',
    topicId: TOPIC_ID,
    partition,
    isr: [1],
    isLeader: true,
    writtenBytes: 0,
    readBytes: 0,
    isAdding: (): boolean => false,
    log: { topicPartition: { partition }, sizeInBytes: 20 * GB, directory: disks[0] }
  }))
  const calls: string[] = []
  const copies: { topicPartition: { partition: number }; sizeInBytes: number }[] = []
  let onMoved = (): void => undefined
  const logs = {
    liveDirectories: disks,
    space: async (path: string) => disks.find((disk) => disk.path === path),
    futures: () => copies,
    get: ({ partition }: { partition: number }) => partitions[partition].log,
    async move(topicPartition: { partition: number }, to: string) {
      calls.push(to)
      copies.push({ topicPartition, sizeInBytes: 0 })
    },
    whenMoved: () =>
      new Promise<void>((resolve) => {
        onMoved = resolve
      })
  } satisfies Some<LogManager>
  const replicas = {
    partitions: () => partitions,
    get: (_: string, index: number) => partitions[index]
  } satisfies Some<ReplicaManager>
  const config = configWith({ 'log.dirs': '/data,/second', ...overrides })
  const loads = new BrokerLoads({
    isAnyTopicGrowing: () => false,
    world,
    config,
    logs: partial(logs),
    replicas: partial(replicas)
  })
  const beat = async () => {
    await world.advance(REPORT_INTERVAL_MS)
    loads.takeFields()
    loads.takeFields()
    await world.settle()
    return calls.splice(0)
  }
  const endMove = () => {
    onMoved()
    return copies.splice(0)[0]?.topicPartition.partition
  }
  return { loads, logs, disks, partitions, copies, beat, endMove }
}

test('a log leaves a full disk only while balancing is on, nothing else is copied, and the other disk takes logs', async () => {
  const rows: [(bench: ReturnType<typeof createLoads>) => unknown, Record<string, string>?][] = [
    [() => undefined, { 'odradek.heal.after.ms': '60000' }],
    [() => undefined, { 'odradek.balance.enable': 'true', 'cordoned.log.dirs': '/second' }],
    [({ disks }) => Object.assign(disks[1], { isStalled: true })],
    [({ disks }) => Object.assign(disks[1], { isWritable: false })],
    [({ partitions }) => Object.assign(partitions[3], { isAdding: () => true })],
    [({ partitions }) => partitions.map(({ isr }) => isr.pop())],
    [({ copies }) => copies.push({ topicPartition: { partition: 0 }, sizeInBytes: 0 })],
    [({ loads }) => [loads.takeFields(), loads.close()]]
  ]
  assert.deepEqual(await createLoads().beat(), ['/second'])
  for (const [change, overrides] of rows) {
    const bench = createLoads(overrides)
    change(bench)
    assert.deepEqual(await bench.beat(), [], String(change))
  }
})

test('balancing continues after a failed move, reports each finished one, and leaves a log alone afterwards', async (t) => {
  const { loads, logs, beat, endMove } = createLoads()
  t.mock.method(logs, 'move', fail, { times: 1 })
  assert.deepEqual([await beat(), await beat(), await beat()], [[], ['/second'], []])
  const first = endMove()
  assert.deepEqual(await beat(), ['/second'])
  loads.close()
  assert.notEqual(endMove(), first)
  assert.deepEqual(await beat(), [])
})

test('a move is given up when its disk has no room for the rest', async () => {
  for (const [copiedBytes, expected] of [
    [0, ['/data']],
    [19 * GB, []]
  ] as const) {
    const { disks, copies, beat } = createLoads()
    await beat()
    disks[1].freeBytes = 22 * GB
    copies[0].sizeInBytes = copiedBytes
    assert.deepEqual(await beat(), expected)
  }
})

test('a report has rates only after a whole interval as in-sync leader, and omits a disk that cannot be measured', async () => {
  const { loads, logs, disks, partitions, beat } = createLoads({ 'odradek.heal.after.ms': '60000' })
  logs.space = async (path) => (path === '/data' ? disks[0] : fail())
  await beat()
  Object.assign(partitions[1], { isLeader: false })
  Object.assign(partitions[2], { isr: [] })
  await beat()
  for (const one of partitions)
    Object.assign(one, { isLeader: one.partition < 3, isr: [1], writtenBytes: 1000, readBytes: 3000 })
  await beat()
  const replicas = [0, 1, 2, 3].map((partition) => ({
    topicId: TOPIC_ID,
    partition,
    bytes: 20 * GB,
    writeRate: partition === 0 ? 50 : -1,
    readRate: partition === 0 ? 150 : -1
  }))
  assert.deepEqual(
    [loads.takeFields(), loads.takeFields()],
    [[encodeLoadReport({ disks: [{ ...disks[0], id: directoryOf(0) }], replicas })], []]
  )
})

test('no review begins while a move is being started or given up', async (t) => {
  for (const isGivenUp of [false, true]) {
    const { logs, disks, beat } = createLoads()
    if (isGivenUp) {
      await beat()
      disks[1].freeBytes = GB
    }
    const move = t.mock.method(logs, 'move', never)
    await beat()
    await beat()
    assert.equal(move.mock.callCount(), 1)
  }
})
