// Disks that return wrong data, and disks that stall.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import {
  CreateTopicsRequest,
  CreateTopicsResponse,
  encodeBatch,
  MetadataRequest,
  MetadataResponse
} from '@odradek/protocol'
import type { PartitionLog } from '@odradek/storage'
import type { Disk } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import { DiskWatchdog } from '../../src/lifecycle/disk-watchdog.ts'
import type { Partition } from '../../src/replica/partition.ts'
import { startBroker } from '../support/test-broker.ts'
import { TestCluster } from '../support/test-cluster.ts'

test('damaged records are replaced with those of another replica, on followers and on the leader', {
  timeout: 60_000
}, async () => {
  await using cluster = await TestCluster.start(['controller', 'broker', 'broker'], {
    'odradek.scrub.bytes.per.second': '1000000000'
  })
  const configs = [{ name: 'internal.segment.bytes', value: '20000' }]
  const topics = [
    {
      name: 'cold',
      numPartitions: -1,
      replicationFactor: -1,
      assignments: [{ partitionIndex: 0, brokerIds: [2, 3] }],
      configs
    }
  ]
  const client = await cluster.connect(2)
  assert.equal(
    (await client.call(CreateTopicsRequest, CreateTopicsResponse, 7, { timeoutMs: 30_000, topics })).topics[0]
      .errorCode,
    0
  )
  const partitionOf = (id: number): Partition =>
    cluster.nodes.get(id)?.server.replicas.get('cold', 0) ?? assert.fail(cluster.nodes.get(id)?.lines.join(''))
  const leader = partitionOf(2)
  for (let sent = 0; sent < 40; sent++)
    leader.append(encodeBatch({ records: [{ value: randomBytes(2_000) }], timestamp: 1 }), {
      origin: 'client',
      now: Date.now()
    })
  await new Promise((resolve) => leader.whenCommitted(40, resolve))
  while (partitionOf(3).highWatermark < 40) await new Promise((resolve) => setTimeout(resolve, 10))
  for (const id of [3, 2]) {
    const { log } = partitionOf(id)
    await log.flush()
    const path = `${log.path}/00000000000000000000.log`
    const disk = cluster.diskOf(id)
    const whole = await disk.readFile(path)
    // flipped bits in records, a wrong length, wrong offsets, and two batches at once
    for (const damage of [[2_500], [8], [2_070 + 7], [2_500, 4_500, 6_500], [whole.length - 1]]) {
      const file = await disk.open(path, 'write')
      for (const position of damage) await file.write(position, [Buffer.from([whole[position] ^ 0x15])])
      await file.close()
      assert.equal((await disk.readFile(path)).equals(whole), false)
      await cluster.nodes.get(id)?.server.scrubber?.scrub()
      assert.equal((await disk.readFile(path)).equals(whole), true, `broker ${id}, ${damage}`)
    }
    assert.match(cluster.nodes.get(id)?.lines.join('') ?? '', /cold-0 was damaged at offsets 1 to 1, and is repaired/)
  }
})

test('another broker leads while the disk of the leader stalls, and both have the records when it writes again', {
  timeout: 60_000
}, async () => {
  const settings = { 'odradek.disk.stall.ms': '1000', 'broker.heartbeat.interval.ms': '200' }
  await using cluster = await TestCluster.start(['controller', 'broker', 'broker'], settings)
  const disk = cluster.diskOf(2)
  const gate = Promise.withResolvers<void>()
  const open = disk.open.bind(disk)
  disk.open = async (path, mode) => {
    const file = await open(path, mode)
    const write = file.write.bind(file)
    if (path.endsWith('.log') && path.includes('/stalled-0/'))
      file.write = async (position, buffers) => {
        await gate.promise
        return write(position, buffers)
      }
    return file
  }
  const topics = [
    {
      name: 'stalled',
      numPartitions: -1,
      replicationFactor: -1,
      assignments: [{ partitionIndex: 0, brokerIds: [2, 3] }]
    }
  ]
  const client = await cluster.connect(3)
  assert.equal(
    (await client.call(CreateTopicsRequest, CreateTopicsResponse, 7, { timeoutMs: 30_000, topics })).topics[0]
      .errorCode,
    0
  )
  const partitionOf = (id: number): Partition | undefined => cluster.nodes.get(id)?.server.replicas.get('stalled', 0)
  const until = async (isTrue: () => boolean): Promise<void> => {
    while (!isTrue()) await new Promise((resolve) => setTimeout(resolve, 10))
  }
  const append = (id: number): number | undefined =>
    partitionOf(id)?.append(encodeBatch({ records: [{ value: 'x' }], timestamp: 1 }), {
      origin: 'client',
      now: Date.now()
    }).errorCode
  await until(() => partitionOf(2)?.isLeader === true && partitionOf(3) !== undefined)
  const oldClient = await cluster.connect(2)
  assert.equal(append(2), 0)
  await until(() => partitionOf(3)?.isLeader === true)
  assert.equal(append(3), 0)
  const askMetadata = async () => (await cluster.connect(2)).call(MetadataRequest, MetadataResponse, 12, { topics: [] })
  const isStalled = () => cluster.nodes.get(2)?.server.logs.liveDirectories[0].isStalled === true
  await until(() => isStalled() && oldClient.isClosed)
  await assert.rejects(askMetadata(), 'the directory has the metadata log too, so the metadata may be stale')
  gate.resolve()
  await until(() => partitionOf(3)?.isr.length === 2)
  await until(() => !isStalled())
  await askMetadata()
  assert.deepEqual(
    [partitionOf(2)?.log.logEndOffset, partitionOf(3)?.highWatermark],
    [1, 1],
    'records that only the stalled disk had were never acknowledged'
  )
})

test('a directory is stalled while a write, a truncation or a new log has made no progress for too long', () => {
  const state = { nowMs: 0, isStalled: false }
  const log = { ackOffset: 5, logEndOffset: 9, status: 'open' }
  const directory = {
    state: 'online' as 'online' | 'readOnly',
    logs: new Set([log as PartitionLog]),
    logsInMaking: 0,
    setStalled: (isStalled: boolean) => Object.assign(state, { isStalled })
  }
  const watchdog = new DiskWatchdog({
    world: { clock: { monotonicMs: () => state.nowMs, now: () => 0 } },
    directories: () => [directory],
    stallMs: () => 15_000
  })
  const isStalledAt = (nowMs: number): boolean => {
    state.nowMs = nowMs
    watchdog.check()
    return state.isStalled
  }
  assert.deepEqual([0, 14_999].map(isStalledAt), [false, false])
  log.ackOffset = 6
  assert.deepEqual([15_000, 29_999, 30_000].map(isStalledAt), [false, false, true], 'it wrote something meanwhile')
  Object.assign(log, { logEndOffset: 6, status: 'truncating' })
  assert.equal(isStalledAt(31_000), true)
  directory.state = 'readOnly'
  assert.equal(isStalledAt(32_000), false, 'a full disk does not hang')
  Object.assign(log, { status: 'open' })
  Object.assign(directory, { state: 'online', logsInMaking: 1 })
  assert.deepEqual([33_000, 48_000].map(isStalledAt), [false, true])
})

test('a node keeps its writes out of the event loop when it has several log directories, or is configured to', async () => {
  const isolated: (readonly string[])[] = []
  for (const [dirs, stallMs, isTold = 'false'] of [
    ['/c', '15000', 'true'],
    ['/a', '1'],
    ['/a,/b', '0'],
    ['/a,/b', '15000']
  ]) {
    const disk: Disk = createMemoryDisk()
    disk.isolate = (paths) => {
      isolated.push(paths)
      return disk
    }
    const overrides = {
      'log.dirs': dirs,
      'metadata.log.dir': '/m',
      'odradek.disk.stall.ms': stallMs,
      'odradek.disk.isolation.enable': isTold
    }
    await (await startBroker({ disk, overrides }))[Symbol.asyncDispose]()
  }
  assert.deepEqual(isolated, [
    ['/c', '/m'],
    ['/a', '/b', '/m']
  ])
})
