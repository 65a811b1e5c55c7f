// Damage that no crash causes: recovery repairs it, or reports it and keeps the bytes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import type { World } from '@odradek/world'
import { repairLog, repairWithoutTornTail } from '../../src/damage/repair/repair-log.ts'
import { offsetName } from '../../src/directory/layout.ts'
import type { LogConfig } from '../../src/log/log-config.ts'
import { LogManager } from '../../src/manager/log-manager.ts'
import {
  append,
  batchOf,
  createLog,
  logConfig,
  memoryWorld,
  openManager,
  readAll,
  settle,
  TOPIC_ID,
  values
} from '../support.ts'

const VALUES = ['a', 'b', 'c', 'd', 'e', 'f']
const BATCH_BYTES = batchOf(['a']).length
const TWO_BATCHES = { segmentBytes: 2 * BATCH_BYTES }
const segmentPath = (offset: number, suffix = '.log') => `/data/topic-0/${offsetName(offset)}${suffix}`

/** A log with a batch for each value, after a clean stop. */
async function stoppedLog(changes: Partial<LogConfig> = {}, logStartOffset = 0) {
  const lines: string[] = []
  const plain = memoryWorld()
  const logger = Object.create(plain.logger) as World['logger']
  logger.log = (level, _, message) => void lines.push(`${level} ${message}`)
  const world = { ...plain, logger }
  const config = logConfig(changes)
  const manager = await openManager(world, { config })
  const log = await createLog(manager, { ...config, isCompact: false })
  for (const value of VALUES) {
    append(log, batchOf([value]))
    await settle(log)
  }
  log.advanceLogStartOffset(logStartOffset)
  await manager.shutdown({ clean: true })
  const { disk } = world
  return {
    disk,
    lines,
    crash: () => disk.unlink('/data/.kafka_cleanshutdown'),
    async change(path: string, edit: (bytes: Buffer) => void): Promise<Buffer> {
      const bytes = Buffer.from(await disk.readFile(path))
      edit(bytes)
      await disk.writeFileAtomic(path, bytes)
      return bytes
    },
    async open() {
      const manager = await openManager(world, { config })
      const log = manager.get({ topic: 'topic', partition: 0 }) ?? assert.fail()
      return { log, [Symbol.asyncDispose]: () => manager.shutdown({ clean: true }) }
    },
    /** Loads the log as one of two replicas, and then crashes. `report` stands for the request to the controller. */
    async loadReplica(report = async () => {}, use?: typeof repairWithoutTornTail) {
      const configFor = () => config
      const identity = { logDirs: ['/data'], nodeId: 1, clusterId: 'Z29sZGVuLWNsdXN0ZXItMQ' }
      const manager = await LogManager.open({ world, ...identity, configFor, deferLoading: true })
      const lost: string[] = []
      const owner = { topicId: TOPIC_ID, directoryId: undefined, replicaCount: 2 }
      try {
        await manager.load(
          configFor,
          () => owner,
          (replicas) => {
            lost.push(...replicas.map(({ name }) => name))
            return report()
          }
        )
        await use?.(manager.get({ topic: 'topic', partition: 0 }) ?? assert.fail())
        return { lost, logEndOffset: manager.get({ topic: 'topic', partition: 0 })?.logEndOffset }
      } finally {
        await manager.shutdown({ clean: false })
      }
    }
  }
}

test('a changed base offset is repaired in any batch, after a crash and after a clean stop', async () => {
  for (const isCrashed of [true, false])
    for (const index of VALUES.keys())
      for (const baseOffset of [index - 1, index + 1, 1000, 2 ** 40]) {
        const { disk, lines, crash, change, open } = await stoppedLog()
        const intact = Buffer.from(await disk.readFile(segmentPath(0)))
        await change(segmentPath(0), (bytes) => bytes.writeBigInt64BE(BigInt(baseOffset), index * BATCH_BYTES))
        if (isCrashed) await crash()
        await using opened = await open()
        assert.equal(opened.log.logEndOffset, VALUES.length, `batch ${index} at ${baseOffset}`)
        assert.deepEqual(await disk.readFile(segmentPath(0)), intact)
        assert.deepEqual(opened.log.leaderEpochs, [{ epoch: 0, startOffset: 0 }])
        assert.equal(lines.filter((line) => line.includes('damaged base offset')).length, 1)
      }
})

test('the gaps of compaction are not taken for changed base offsets', async () => {
  const { crash, change, open } = await stoppedLog()
  await change(segmentPath(0), (bytes) => {
    for (const index of VALUES.keys()) bytes.writeBigInt64BE(BigInt(2 * index + 1), index * BATCH_BYTES)
  })
  await crash()
  await using opened = await open()
  assert.deepEqual(
    (await readAll(opened.log)).map(({ offset }) => offset),
    [1, 3, 5, 7, 9, 11]
  )
})

test('the only replica keeps the bytes that it cannot repair, also over the next start', async () => {
  const { disk, lines, crash, change, open } = await stoppedLog(TWO_BATCHES)
  const damaged = await change(segmentPath(2), (bytes) => bytes.writeUInt8(0xff, 2 * BATCH_BYTES - 2))
  const last = Buffer.from(await disk.readFile(segmentPath(4)))
  await crash()
  await disk.unlink('/data/recovery-point-offset-checkpoint')
  for (let starts = 0; starts < 2; starts++) {
    await using opened = await open()
    assert.deepEqual(await values(opened.log), ['a', 'b', 'c'])
  }
  const kept = (await disk.readdir('/data/topic-0')).filter((name) => name.endsWith('.damaged')).sort()
  const bytes = await Promise.all(kept.map((name) => disk.readFile(`/data/topic-0/${name}`)))
  assert.deepEqual(bytes, [damaged.subarray(BATCH_BYTES), last])
  assert.match(lines.join('\n'), /WARN.*ends at offset 3, but was committed up to 6/)
})

test('a torn tail leaves no file behind', async () => {
  const { disk, crash, open } = await stoppedLog()
  await disk.writeFileAtomic(
    segmentPath(0),
    Buffer.concat([await disk.readFile(segmentPath(0)), batchOf(['g']).subarray(0, 40)])
  )
  await crash()
  await using opened = await open()
  assert.deepEqual(await values(opened.log), VALUES)
  assert.ok(!(await disk.readdir('/data/topic-0')).some((name) => name.endsWith('.damaged')))
})

test('the only replica reports a missing segment, keeps the later ones, and takes the file back', async () => {
  for (const suffixes of [['.log'], ['.log', '.index', '.timeindex', '.snapshot']]) {
    const { disk, open } = await stoppedLog(TWO_BATCHES)
    const segment = await disk.readFile(segmentPath(2))
    for (const suffix of suffixes) await disk.unlink(segmentPath(2, suffix))
    {
      await using opened = await open()
      await assert.rejects(values(opened.log), /read of 2 failed: 2/)
      assert.deepEqual(await values(opened.log, { from: 4 }), ['e', 'f'])
      assertFields(opened.log.damage.ranges, [{ startOffset: 2, endOffset: 4 }])
    }
    await disk.writeFileAtomic(segmentPath(2), segment)
    await using opened = await open()
    assert.deepEqual(await values(opened.log), VALUES)
  }
})

test('deleted records stay deleted when the checkpoint of the start offsets is damaged', async () => {
  for (const text of ['', '0\n1\ntop']) {
    const { disk, open } = await stoppedLog({}, 4)
    await disk.writeFileAtomic('/data/log-start-offset-checkpoint', Buffer.from(text))
    await using opened = await open()
    assert.deepEqual(await values(opened.log), ['e', 'f'])
  }
})

test('the start offset of an earlier log in the copy of the checkpoint hides no record', async () => {
  const { disk, open } = await stoppedLog()
  await disk.writeFileAtomic('/data/log-start-offset-checkpoint.copy', Buffer.from('0\n1\ntopic 0 4\n'))
  await disk.unlink('/data/log-start-offset-checkpoint')
  await using opened = await open()
  assert.deepEqual(await values(opened.log), VALUES)
})

test('an intact checkpoint without start offsets overrules the copy, also when the leader epochs begin later', async () => {
  const { disk, open } = await stoppedLog()
  await disk.writeFileAtomic('/data/log-start-offset-checkpoint.copy', Buffer.from('0\n1\ntopic 0 4\n'))
  await disk.writeFileAtomic('/data/topic-0/leader-epoch-checkpoint', Buffer.from('0\n1\n1 6\n'))
  await using opened = await open()
  assert.deepEqual(await values(opened.log), VALUES)
  assert.equal(await disk.exists('/data/log-start-offset-checkpoint.copy'), false)
})

const checkpointAt = (offset: number) => Buffer.from(`0\n1\ntopic 0 ${offset}\n`)

test('a loss is found again until the controller has accepted its report', async () => {
  const { disk, loadReplica } = await stoppedLog(TWO_BATCHES)
  await disk.unlink(segmentPath(4))
  await assert.rejects(
    loadReplica(() => Promise.reject(new Error('no controller'))),
    /no controller/
  )
  assert.deepEqual(await loadReplica(), { lost: ['topic-0'], logEndOffset: 4 })
  assert.deepEqual(await loadReplica(), { lost: [], logEndOffset: 4 })
})

test('a missing folder is lost also when its log was never flushed', async () => {
  const { disk, loadReplica } = await stoppedLog()
  await disk.removeTree('/data/topic-0')
  await disk.writeFileAtomic('/data/recovery-point-offset-checkpoint', checkpointAt(0))
  assert.deepEqual((await loadReplica()).lost, ['topic-0'])
})

test('records that a crash or a truncation may have taken are not reported as lost', async () => {
  for (const file of ['recovery-point-offset-checkpoint', 'replication-offset-checkpoint']) {
    const { disk, crash, loadReplica } = await stoppedLog()
    await crash()
    await disk.writeFileAtomic(`/data/${file}`, checkpointAt(9))
    assert.deepEqual(await loadReplica(), { lost: [], logEndOffset: 6 })
  }
})

test('a replica keeps its later segments after a gap, and reports it unless it may be harmless', async () => {
  const gaps = [
    { config: { isCompact: true }, logStartOffset: 0, suffixes: ['.log'] },
    { config: {}, logStartOffset: 4, suffixes: ['.log'] },
    { config: {}, logStartOffset: 0, suffixes: ['.log', '.index', '.timeindex', '.snapshot'], lost: ['topic-0'] }
  ]
  for (const { config, logStartOffset, suffixes, lost = [] } of gaps) {
    const { disk, crash, loadReplica } = await stoppedLog({ ...TWO_BATCHES, ...config }, logStartOffset)
    for (const suffix of suffixes) await disk.unlink(segmentPath(2, suffix))
    await crash()
    assert.deepEqual(await loadReplica(), { lost, logEndOffset: 6 })
  }
})

test('a replica keeps all synced bytes that recovery removes, also more than one chunk', async () => {
  const { disk, crash, loadReplica } = await stoppedLog()
  const intact = await disk.readFile(segmentPath(0))
  // The damage reaches beyond the high watermark, so the log ends there unless another replica has the batches.
  await disk.writeFileAtomic('/data/replication-offset-checkpoint', checkpointAt(2))
  const removed = Buffer.concat([Buffer.alloc(1024 * 1024, 1), intact.subarray(3 * BATCH_BYTES)])
  await disk.writeFileAtomic(segmentPath(0), Buffer.concat([intact.subarray(0, BATCH_BYTES), removed]))
  await crash()
  const loaded = await loadReplica(undefined, async (log) => {
    await repairLog(log, { copies: [], givenUp: [] })
    await repairWithoutTornTail(log)
  })
  assert.deepEqual(loaded, { lost: ['topic-0'], logEndOffset: 1 })
  const kept = (await disk.readdir('/data/topic-0')).find((name) => name.endsWith('.damaged')) ?? assert.fail()
  assert.ok(removed.equals(await disk.readFile(`/data/topic-0/${kept}`)))
})

test('the last batch keeps its offset after a gap that no checkpoint contradicts', async () => {
  const { disk, crash, change, open } = await stoppedLog()
  await change(segmentPath(0), (bytes) => bytes.writeBigInt64BE(8n, 5 * BATCH_BYTES))
  await disk.writeFileAtomic('/data/replication-offset-checkpoint', checkpointAt(9))
  await crash()
  await using opened = await open()
  assert.equal(opened.log.logEndOffset, 9)
})
