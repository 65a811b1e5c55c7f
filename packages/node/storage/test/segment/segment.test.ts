import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BufferPool } from '@odradek/base'
import type { DiskFile } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import { shouldRoll } from '../../src/log/roll-policy.ts'
import { FilePool, LogFile } from '../../src/segment/file-pool.ts'
import { Segment } from '../../src/segment/segment.ts'
import { scanBatches, scanSegment } from '../../src/segment/segment-scan.ts'
import { IndexCache } from '../../src/segment/sparse-index.ts'
import { formatAbortedTxns, parseAbortedTxns } from '../../src/segment/txn-index.ts'
import { DiskHooks } from '../hooked-disk.ts'
import { batchOf, logConfig } from '../support.ts'

const txnAt = (lastOffset: number) => ({ producerId: 1, firstOffset: 0, lastOffset, lastStableOffset: lastOffset + 1 })

/** Each batch but the first gets an entry. `save` returns the writes with their byte ranges, and the syncs. */
function openSegment(...timestamps: number[]) {
  const segment = new Segment(10, new LogFile(new FilePool(createMemoryDisk()), '/10.log', false), 0)
  const add = (timestamp: number) => segment.addBatch(10 + segment.size / 100, timestamp, 100, 1)
  for (const timestamp of timestamps) add(timestamp)
  const save = async (options: Parameters<Segment['saveIndexes']>[2]) => {
    const calls: string[] = []
    const open = async (path: string): Promise<DiskFile> => ({
      path,
      write: async (at, [bytes]) => void calls.push(`${path.slice(22)} ${at}-${at + bytes.length}`),
      sync: async () => void calls.push(`${path.slice(22)} sync`),
      async close() {},
      read: () => assert.fail('a save reads nothing'),
      stat: () => assert.fail('a save reads nothing'),
      truncate: () => assert.fail('a save only appends')
    })
    await segment.saveIndexes({ ...new DiskHooks().wrap(createMemoryDisk()), open }, '', options)
    return calls
  }
  return { segment, add, save }
}

test('each index file gets what it lacks, and counts as durable only after its own sync', async () => {
  const { segment, add, save } = openSegment(1)
  const steps: [change: () => unknown, writes: string[], isNewFile: boolean][] = [
    [() => [add(2), add(3)], ['index 0-16', 'timeindex 0-24'], true],
    [() => add(3), ['index 16-24'], false],
    [() => segment.times.maybeAppend(4, 13), ['timeindex 24-36'], false],
    [() => segment.abortedTxns?.push(txnAt(12)), ['txnindex 0-34'], true],
    [() => segment.abortedTxns?.push(txnAt(13)), ['txnindex 34-68'], false],
    [() => [segment.offsets.truncateTo(13), add(3)], ['index 16-24'], false]
  ]
  assert.equal(segment.areIndexesSynced, false)
  for (const [change, writes, isNewFile] of steps) {
    segment.isNameSynced = true
    change()
    assert.equal(segment.areIndexFilesBehind, !writes[0].startsWith('txn'))
    assert.deepEqual(await save({ sync: false, keepInMemory: true }), writes)
    assert.equal(segment.areIndexesSynced, false)
    assert.equal(segment.isNameSynced, !isNewFile)
    assert.deepEqual(
      await save({ sync: true, keepInMemory: true }),
      writes.map((write) => write.replace(/ .*/, ' sync'))
    )
    assert.equal(segment.areIndexesSynced, true)
  }
})

test('no entry of an unwritten batch is saved, and entries that leave the memory outdate what was read of the file', async () => {
  const { segment, save } = openSegment(1, 2, 3)
  const { offsets } = segment
  const file = Buffer.from(offsets.unsaved())
  assert.deepEqual(await save({ sync: false, below: 12 }), ['index 0-8', 'timeindex 0-12'])
  offsets.setCached(file)
  await save({ sync: false })
  assert.equal(offsets.needsLoad, true)
})

test('a long list of aborted transactions stays in memory until its segment is sealed and synced', async () => {
  const { segment, save } = openSegment(1)
  segment.abortedTxns = Array.from({ length: 1001 }, (_, index) => txnAt(10 + index))
  await save({ sync: true })
  segment.abortedTxns.push(txnAt(2000))
  segment.seal()
  await save({ sync: false })
  assert.equal(segment.abortedTxns.length, 1002)
  await save({ sync: true })
  assert.equal(segment.abortedTxns, undefined)
  assert.deepEqual(segment.txnBlocks, { entryCount: 1002, firsts: [10, 522].map(txnAt) })
})

test('a segment that recovery reads a second time starts like a new one', async () => {
  const { segment, save } = openSegment(7, 8, 9)
  await save({ sync: true })
  segment.abortedTxns?.push(txnAt(12))
  segment.resetTo(0)
  assert.deepEqual({ ...segment, indexState: 'inMemory' }, { ...openSegment().segment })
})

test('the intact batches around an offset lie between the nearest damaged ranges', () => {
  const { segment } = openSegment(5)
  segment.damage = [1, 3, 5].map((at) => ({
    startOffset: at,
    endOffset: at + 1,
    position: 10 * at,
    endPosition: 10 * at + 10
  }))
  segment.damagedUntilMs = 9
  assert.deepEqual(segment.intactAround(4), { from: 40, to: 50, next: segment.damage[2] })
  assert.equal(segment.largestTimestamp, 9)
})

test('a segment rolls before an index overflows, in time for the cleaner, and by the clock without timestamps', () => {
  const rolls = (config: object, coming: object = {}, { segment } = openSegment(50, 50, 50, 50, 50)) =>
    shouldRoll(segment, logConfig({ segmentMs: 100, ...config }), 10, {
      bytes: 1,
      lastOffset: 20,
      maxTimestamp: 60,
      now: 95,
      ...coming
    })
  assert.equal(rolls({ segmentIndexBytes: 40 }), false)
  assert.equal(rolls({ maxCompactionLagMs: 5 }), false)
  assert.equal(rolls({}, { lastOffset: 2 ** 31 + 9 }), false)
  assert.equal(rolls({}, { maxTimestamp: 140 }), false)
  assert.equal(rolls({ segmentIndexBytes: 39 }), true)
  assert.equal(rolls({ maxCompactionLagMs: 5, isCompact: true }), true)
  assert.equal(rolls({}, { lastOffset: 2 ** 31 + 10 }), true)
  assert.equal(rolls({}, { maxTimestamp: -1 }), true)
  assert.equal(rolls({}, {}, openSegment(-1)), true)
})

test('an index counts once for the cache, and not at all after its removal', () => {
  const cache = new IndexCache(20)
  const evicted: string[] = []
  const [a, b, c, d] = Array.from('abcd', (name) => ({ cachedBytes: 10, dropCached: () => evicted.push(name) }))
  for (const index of [a, b, a]) cache.add(index)
  cache.remove(b)
  cache.add(c)
  assert.equal(evicted.join(), '')
  cache.add(d)
  assert.equal(evicted.join(), 'a')
})

test('indexes whose offsets go back, or that end within an entry, are refused', () => {
  const txns = (...markers: number[]) => formatAbortedTxns(markers.map(txnAt))
  assert.deepEqual(
    [txns(10, 11), txns(9), txns(11, 11), txns(10).subarray(0, 33)].map((bytes) => parseAbortedTxns(bytes, 10)?.length),
    [2, undefined, undefined, undefined]
  )
  const times = (...numbers: number[]) =>
    openSegment().segment.times.load(Buffer.from(Int32Array.from(numbers).buffer).swap32())
  assert.equal(times(0, 1, 5, 0, 2, 5), true)
  assert.equal(times(0, 1, 5, 0, 2, 4), false)
  assert.equal(times(0, 1, -1), false)
})

test('a scan ends at a torn batch and at an error of its visitor', async () => {
  const batch = batchOf(['a'])
  const bytes = Buffer.concat([batch, batch.subarray(0, -1)])
  let reads = 0
  const read = async (position: number, target: Buffer) =>
    reads++ < 10 ? bytes.copy(target, 0, position) : assert.fail('no end')
  const buffers = new BufferPool(2 ** 21)
  for (const to of [bytes.length, 2 ** 30])
    await assert.rejects(Array.fromAsync(scanBatches({ read }, buffers, { from: 0, to })), /truncated at 69/)
  await assert.rejects(
    scanSegment({ read }, buffers, { from: 0, to: 69, checkCrc: true }, () => assert.fail('a bug')),
    /a bug/
  )
})
