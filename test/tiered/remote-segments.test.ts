// Which remote segments count for a log, compared with a model that has the leader epoch of every offset.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BufferPool, createPrng, type Prng } from '@odradek/base'
import { encodeBatch, iterateBatches } from '@odradek/protocol'
import {
  type LogSegmentData,
  type RemoteLogMetadata,
  RemoteLogMetadataCache,
  type RemoteSegment
} from '@odradek/remote'
import { EpochCache } from '@odradek/storage'
import { partial } from '@odradek/testkit/partial'
import { isObsolete } from '../../packages/node/broker/src/remote/copy/expiry.ts'
import { SegmentCopier } from '../../packages/node/broker/src/remote/copy/segment-copier.ts'
import { copiedEndOffset, spansFrom } from '../../packages/node/broker/src/remote/metadata/lineage.ts'
import { RemoteReader } from '../../packages/node/broker/src/remote/read/remote-reader.ts'
import { SegmentChunks } from '../../packages/node/broker/src/remote/read/segment-chunks.ts'
import type { LogFile } from '../../packages/node/storage/src/segment/file-pool.ts'
import { scanSegment } from '../../packages/node/storage/src/segment/segment-scan.ts'
import {
  append,
  batchOf,
  createLog,
  logConfig,
  memoryWorld,
  openManager,
  settle
} from '../../packages/node/storage/test/support.ts'

const topicIdPartition = { topic: 'topic', topicId: 'XNkZ0VXkR3WP0739P1Z0EQ', partition: 0 }

/** `epochs` has the leader epoch of each offset from 0 on. */
function segmentFrom(epochs: readonly number[], startOffset: number, endOffset: number): RemoteSegment {
  const leaderEpochs = epochs
    .map((leaderEpoch, offset) => ({ leaderEpoch, startOffset: offset }))
    .slice(startOffset, endOffset + 1)
    .filter(({ leaderEpoch }, index, all) => leaderEpoch !== all[index - 1]?.leaderEpoch)
  const segmentId = `${startOffset} ${epochs.slice(0, endOffset + 1)}`
  const event = { type: 'segment', topicIdPartition, brokerId: 1, eventTimestampMs: 0, customMetadata: null } as const
  const rest = { maxTimestampMs: 0, sizeInBytes: 1, state: 'COPY_SEGMENT_STARTED', isTxnIndexEmpty: true } as const
  return { ...event, ...rest, segmentId, startOffset, endOffset, leaderEpochs }
}

/** Each leader continues a part of an earlier leader's log. */
function drawLogs(random: Prng): number[][] {
  const logs: number[][] = [[]]
  for (let epoch = 0; epoch < 5; epoch++) {
    const earlier = random.pick(logs)
    logs.push([...earlier.slice(0, earlier.length - random.below(3)), ...Array(1 + random.below(6)).fill(epoch)])
  }
  return logs.slice(1)
}

test('spans have exactly the offsets that the store has in the epochs of the log', () => {
  for (let seed = 1; seed <= 500; seed++) {
    const random = createPrng(seed)
    const logs = drawLogs(random)
    const own = random.pick(logs)
    const cache = new RemoteLogMetadataCache(topicIdPartition)
    const sources = new Map<string, readonly number[]>()
    for (let count = 0; count < 8; count++) {
      const source = random.pick(logs)
      const startOffset = random.below(source.length)
      const segment = segmentFrom(source, startOffset, startOffset + random.below(source.length - startOffset))
      cache.replay(segment)
      if (random.below(5) > 0) cache.replay({ ...segment, type: 'update', state: 'COPY_SEGMENT_FINISHED' })
      sources.set(segment.segmentId, source)
    }
    const epochs = new EpochCache()
    epochs.reset(own.map((epoch, startOffset) => ({ epoch, startOffset })))
    const log = { epochs, logEndOffset: own.length, localLogStartOffset: random.below(own.length) }
    const finished = cache.segments().filter(({ state }) => state === 'COPY_SEGMENT_FINISHED')
    const has = ({ segmentId, startOffset, endOffset }: RemoteSegment, offset: number): boolean =>
      startOffset <= offset && offset <= endOffset && sources.get(segmentId)?.[offset] === own[offset]
    const found: number[] = []
    for (const { segment, startOffset, endOffset } of spansFrom(cache, log, 0))
      for (let offset = startOffset; offset < endOffset; offset++) found.push(has(segment, offset) ? offset : -1)
    const stored = [...own.keys()].filter((offset) => finished.some((segment) => has(segment, offset)))
    assert.deepEqual(found, stored, `seed ${seed}`)
    let copied = log.localLogStartOffset
    while (finished.some((segment) => has(segment, copied) && has(segment, segment.endOffset))) copied++
    assert.equal(copiedEndOffset(cache, log), copied, `seed ${seed}`)
  }
})

test('the pending reads of one owner leave room for the reads of others', () => {
  type Given = ConstructorParameters<typeof RemoteReader>
  const services = partial<Given[0]>({ world: memoryWorld(), config: { get: () => 100 } })
  const partition = partial<Given[3]>({ log: { logStartOffset: 0, localLogStartOffset: 1000, logEndOffset: 1000 } })
  let started = 0
  const source = { segments: undefined, refresh: () => new Promise<never>(() => started++) }
  const reader = new RemoteReader(services, new SegmentChunks(services), partial(source), partition)
  const counts = ['a', 'b', 'c'].map((owner, index) => {
    for (let read = 0; read < 50; read++) reader.poll(index * 50 + read, { maxBytes: 1, minOneBatch: true, owner })
    return started
  })
  assert.deepEqual(counts, [32, 40, 40])
})

test('a deposed leader leaves the segments of later epochs alone', async () => {
  const manager = await openManager(memoryWorld())
  const log = await createLog(manager, logConfig())
  await log.truncateFullyAndStartAt(10)
  const leadership = { nodeId: 1, leaderEpoch: 3, now: 0, copyGraceMs: 0 }
  const isDeleted = (epoch: number) =>
    isObsolete({ ...segmentFrom([0, epoch], 0, 1), state: 'COPY_SEGMENT_FINISHED' }, log, leadership)
  assert.deepEqual([3, 4].map(isDeleted), [true, false])
  await manager.shutdown({ clean: true })
})

test('the check before a copy meets every batch once, in few reads and short turns, and finds damage in any slice', async () => {
  const random = createPrng(32)
  const value = Buffer.alloc(600_000)
  const batches = Array.from({ length: 80 }, (_, baseOffset) =>
    encodeBatch({
      baseOffset,
      timestamp: 1,
      records: [{ value: value.subarray(0, random.pick([9, 90_000, 600_000])) }]
    })
  )
  const bytes = Buffer.concat(batches)
  const size = bytes.length
  const positions = iterateBatches(bytes).map(({ position }) => position)
  const counts = { reads: 0, turnBytes: 0, turnBytesMax: 0 }
  const read = async (position: number, target: Buffer, offset: number, length: number): Promise<number> => {
    Object.assign(counts, { reads: counts.reads + 1, turnBytes: 0 })
    return bytes.copy(target, offset, position, position + length)
  }
  const defer = (next: () => void): void => {
    counts.turnBytes = 0
    next()
  }
  const scan = async (to: number) => {
    const visited: number[] = []
    const options = { from: 0, to, checkCrc: true, inBackground: { defer } }
    const result = await scanSegment({ read } as LogFile, new BufferPool(0), options, (batch, position) => {
      visited.push(position)
      counts.turnBytes += batch.sizeInBytes
      counts.turnBytesMax = Math.max(counts.turnBytesMax, counts.turnBytes)
    })
    return { ...result, visited }
  }
  assert.deepEqual(await scan(size), { validBytes: size, problem: undefined, visited: positions })
  assert.ok(size > 15e6 && counts.reads < 15 && counts.turnBytesMax < 900_000, JSON.stringify(counts))
  assert.deepEqual(await scan(size - 1), {
    validBytes: positions[79],
    problem: 'the last batch is truncated',
    visited: positions.slice(0, 79)
  })
  for (const index of [70, 41, 40, 3]) {
    bytes[positions[index] + 30] ^= 1
    const validBytes = positions[index]
    const visited = positions.slice(0, index)
    assert.deepEqual(await scan(size), {
      validBytes,
      problem: `CRC mismatch at ${validBytes}`,
      isCrcMismatch: true,
      visited
    })
  }
})

test('a segment file that becomes shorter after its check is not copied with the rest of an earlier piece', async () => {
  const world = memoryWorld()
  const manager = await openManager(world)
  const tier = { isCopying: true, localRetentionMs: -1, localRetentionBytes: -1, copyLagMs: 0, copyLagBytes: 0 }
  const log = await createLog(manager, logConfig({ tier }))
  append(log, batchOf(['a']))
  log.roll(0)
  await settle(log)
  const [local] = log.state.segments
  const cache = new RemoteLogMetadataCache(topicIdPartition)
  const abandoned: RemoteSegment[] = []
  const copySegment = async ({ sizeInBytes }: RemoteSegment, { readLog }: LogSegmentData): Promise<null> => {
    await local.file.truncate(sizeInBytes - 1)
    await readLog(0, Buffer.alloc(sizeInBytes))
    return null
  }
  const services = {
    world,
    config: { nodeId: 1, get: () => 128 },
    storage: { copySegment },
    limits: { copyQuota: { take() {} }, copies: { run: (copy: () => unknown) => copy() } },
    metadata: { segments: () => cache, publish: ([record]: RemoteLogMetadata[]) => cache.replay(record) },
    traffic: { count: (_topic: string, _kind: string, copy: () => unknown) => copy(), add() {} },
    abandoned: { delete: (_services: unknown, segment: RemoteSegment) => abandoned.push(segment) }
  }
  const storeCheck = { async checkBeforeCopy() {} }
  const copied = { log, partition: topicIdPartition, signal: new AbortController().signal }
  await assert.rejects(new SegmentCopier(partial(services), partial(storeCheck), copied).copyAll(), /is too short/)
  assert.equal(abandoned.length, 1)
  assert.deepEqual(
    cache.segments().map(({ state }) => state),
    ['COPY_SEGMENT_STARTED']
  )
  await manager.shutdown({ clean: false })
})
