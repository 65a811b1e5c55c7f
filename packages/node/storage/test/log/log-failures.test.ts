// An open log after failed writes, truncations and deletions.
import assert from 'node:assert/strict'
import { ErrorCode } from '@odradek/protocol'
import {
  deleteOldSegments,
  findOffsetGaps,
  prepareCopy,
  producerSnapshotAt,
  recoverLocalEpochs
} from '../../src/index.ts'
import {
  diskError,
  EMPTY_STORE,
  encode,
  FOLDER,
  pathAt,
  type Replica,
  replicaTest,
  span,
  TIER,
  TIERED
} from '../damage/replica.ts'

const UNUSABLE = { code: 'STORAGE_LOG_UNUSABLE' }

const fill = ({ node }: Replica, path: RegExp) => node.storage.failNext({ operation: 'write', path, code: 'ENOSPC' })
const offsets = ({ log }: Replica) => [log.logStartOffset, log.localLogStartOffset, log.logEndOffset]

function listen({ log }: Replica): unknown[] {
  const events: unknown[] = []
  log.setListener({
    onWritten: (offset) => events.push(offset),
    onFailed: () => events.push('failed'),
    onTruncate: () => events.push('truncated')
  })
  return events
}

function offload({ log }: Replica, endOffset: number): Promise<number> {
  log.state.copied(endOffset)
  return deleteOldSegments(log, { unwanted: [span(0, endOffset)] })
}

replicaTest(
  'a write to a full disk is rolled back with all after it, also by a truncation that must wait',
  'a',
  async (replica) => {
    const { log } = replica
    const events = listen(replica)
    fill(replica, /log$/)
    replica.append('x^b|c')
    await assert.rejects(log.writer.whenWritten(3), { code: 'ENOSPC' })
    replica.node.storage.failNext({ operation: 'truncate', path: /log$/, code: 'ENOSPC' })
    await replica.sleep(500)
    await assert.rejects(log.truncateTo(0), UNUSABLE)
    await assert.rejects(log.complete(), UNUSABLE)
    await assert.rejects(log.writer.whenWritten(3), /truncated/)
    log.directory.setWritable()
    assert.throws(() => replica.append('z'))
    log.onDirectoryWritable()
    await replica.sleep(500)
    await replica.write('de')
    assert.deepEqual(events, ['failed', 'truncated', 3])
    assert.equal(replica.epochs, '0@0')
    assert.equal(log.lastStableOffset, 3)
    await replica.restart('power-loss')
    assert.equal(await replica.read(), 'ade')
  }
)

replicaTest('a failed directory acknowledges and changes nothing more, and never comes back', 'a', async (replica) => {
  const { log, manager } = replica
  const { directory } = log
  const events = listen(replica)
  replica.before({ operation: 'write', path: /log$/ }, () => directory.fail(diskError('EIO'), 'another log'))
  replica.append('b|c')
  await assert.rejects(log.writer.whenWritten(3), { code: 'EIO' })
  directory.fail(diskError('EIO'), 'again')
  directory.setReadOnly('it is full')
  directory.setWritable()
  await assert.rejects(log.flush(), UNUSABLE)
  assert.deepEqual(events, ['failed'])
  assert.equal(directory.state, 'offline')
  assert.equal(replica.halts, 1)
  assert.deepEqual([...manager.logs()], [])
  await manager.shutdown({ clean: true })
  assert.deepEqual(replica.files(/cleanshutdown|2\.log/), [])
})

replicaTest('a log that is closed during a truncation stays closed', 'ab', async (replica) => {
  const { log } = replica
  const events = listen(replica)
  replica.before({ operation: 'syncDir' }, () => void log.abandon())
  await log.truncateTo(1)
  await assert.rejects(log.flush(), UNUSABLE)
  assert.deepEqual(events, [])
  assert.equal(log.directory.logs.size, 0)
})

replicaTest(
  'records and a start offset that a full disk has held up are synced when it has room',
  'ab',
  async (replica) => {
    const { log } = replica
    const events = listen(replica)
    for (let times = 0; times < 2; times++) fill(replica, /leader-epoch/)
    replica.append('^c')
    await replica.sleep(500)
    assert.deepEqual(events, [])
    assert.equal(log.directory.state, 'readOnly')
    log.directory.setWritable()
    await replica.sleep(500)
    fill(replica, /log-start/)
    log.advanceLogStartOffset(1)
    await replica.sleep(500)
    log.directory.setWritable()
    await replica.sleep(500)
    await replica.restart('power-loss')
    assert.deepEqual(events, [3])
    assert.equal(await replica.read(), 'bc')
  },
  { flushMessages: 1 }
)

for (const offset of [0, 1, 2, 3, 4, 5, 6])
  replicaTest(`a log that is truncated to ${offset} goes on as if it had ended there`, '', async (replica) => {
    const { log, node } = replica
    const text = 'x~y~ABC'
    const files = () =>
      replica.files(/topic-0.*(log|index|checkpoint)$/).map((path) => [path, node.storage.peek(path).toString('hex')])
    replica.append('x~y~A|BC^D')
    await log.flush()
    log.updateHighWatermark(8)
    await replica.read()
    const events = listen(replica)
    await log.truncateTo(offset)
    assert.equal(log.lastStableOffset, offset < 4 ? offset - (offset % 2) : offset)
    replica.append('x~e')
    await log.flush()
    assert.deepEqual(await replica.read(), `${text.slice(0, offset)}x~e`)
    assert.deepEqual(events, ['truncated', offset + 3])
    await replica.write('|f')
    await replica.restart()
    const written = files()
    await replica.restart('recover', () => replica.disk.unlink('/data/recovery-point-offset-checkpoint'))
    await replica.restart()
    assert.deepEqual(files(), written)
  })

replicaTest('a transaction whose marker is being truncated is open at once', 'x!a', async (replica) => {
  replica.before({ operation: 'truncate', path: /log$/ }, () => assert.equal(replica.log.lastStableOffset, 0))
  await replica.log.truncateTo(1)
})

replicaTest(
  'a truncation that loads the producers across damage requires a replay, also after a crash',
  'x~ab',
  async (replica) => {
    replica.flip(0)
    await replica.log.truncateTo(3)
    await replica.inspect()
    await replica.repair([])
    assert.deepEqual(replica.files(/skipped/), [pathAt(0, '.skipped')])
    await assert.rejects(replica.aborted(), /unknown until its repair/)
  }
)

replicaTest('an epoch without records is forgotten by a follower and by a start', 'a', async (replica) => {
  replica.log.assignEpoch(3, 1)
  await replica.log.whenIdle()
  assert.match(String(replica.node.storage.peek(`${FOLDER}/leader-epoch-checkpoint`)), /3 1/)
  await replica.restart()
  assert.equal(replica.epochs, '0@0')
  replica.log.assignEpoch(4, 1)
  await replica.log.truncateTo(1)
  assert.equal(replica.epochs, '0@0')
})

for (const [offset, expected] of [
  [2, [0, 2, 2]],
  [1, [0, 0, 0]]
] as const)
  replicaTest(
    `a tiered log that is truncated to ${offset} gives up no remote record`,
    'ab|c',
    async (replica) => {
      await offload(replica, 2)
      await replica.log.truncateTo(offset)
      assert.deepEqual(offsets(replica), expected)
    },
    TIERED
  )

replicaTest(
  'a log takes the history of its remote records, and loses them with its tiered storage',
  'a^b^x|^d',
  async (replica) => {
    const { log, config } = replica
    await log.truncateFullyAndStartAt(3, {
      logStartOffset: 1,
      epochs: [...log.leaderEpochs],
      producerSnapshot: await producerSnapshotAt(log, 3)
    })
    assert.equal(replica.epochs, '1@1 2@2')
    assert.equal(log.lastStableOffset, 2)
    log.prependEpochs([
      { epoch: 0, startOffset: 0 },
      { epoch: 7, startOffset: 1 }
    ])
    assert.equal(replica.epochs, '1@1 2@2')
    log.updateConfig({ ...config, retentionBytes: 0, tier: { ...TIER, isCopying: false } })
    await replica.write('e|f')
    assert.equal(await deleteOldSegments(log), 0)
    assert.deepEqual(offsets(replica), [1, 3, 5])
    log.updateConfig({ ...config, tier: undefined })
    assert.deepEqual(offsets(replica), [3, 3, 5])
  },
  TIERED
)

replicaTest(
  'the local retention closes the last segment, asks for copied ones, and needs evidence that lasts',
  'a|b',
  async (replica) => {
    const { log } = replica
    const asked: number[] = []
    log.remote = { ...EMPTY_STORE, offload: (offset) => asked.push(offset) }
    for (const offset of [0, 1]) {
      log.state.copied(offset)
      await deleteOldSegments(log)
    }
    await log.whenIdle()
    replica.node.storage.stall(61_000)
    await deleteOldSegments(log, { copies: [{ ...span(0, 1), seenMs: log.node.world.clock.monotonicMs() }] })
    assert.deepEqual(asked, [1])
    assert.equal(replica.segments.length, 3)
  },
  { ...TIERED, tier: { ...TIER, localRetentionBytes: 0 } }
)

replicaTest(
  'a full disk frees a copied segment only if the producers after it are in a file',
  'x|a|b',
  async (replica) => {
    fill(replica, /snapshot/)
    assert.equal(await offload(replica, 1), 1)
    replica.log.state.forgetSnapshots((offset) => offset === 2)
    fill(replica, /snapshot/)
    await assert.rejects(offload(replica, 2), { code: 'ENOSPC' })
    assert.deepEqual(offsets(replica), [0, 1, 3])
  },
  TIERED
)

replicaTest(
  'retention by size stops at the high watermark, and a failed removal takes the disk offline',
  'a|b|c',
  async (replica) => {
    const { log, node } = replica
    log.updateHighWatermark(1)
    node.storage.failNext({ operation: 'rename', path: /\.index/, code: 'ENOSPC' })
    await deleteOldSegments(log)
    await replica.sleep(100)
    assert.equal(await replica.read(), 'bc')
    assert.deepEqual(replica.files(/00\./), [])
    log.updateHighWatermark(3)
    assert.equal(await deleteOldSegments(log), 2)
    assert.equal(await deleteOldSegments(log), 0)
    node.storage.failNext({ operation: 'unlink', path: /deleted/ })
    await replica.sleep(61_000)
    assert.equal(log.directory.state, 'offline')
  },
  { retentionBytes: 0 }
)

replicaTest(
  'retention does not believe a time index that its young file contradicts',
  'a|b',
  async (replica) => {
    await replica.restart('clean', () =>
      replica.disk.writeFileAtomic(pathAt(0, '.timeindex'), Buffer.alloc(12).fill(1, 7, 8))
    )
    assert.equal(await deleteOldSegments(replica.log), 0)
    assert.equal(replica.suspicions, 1)
  },
  { retentionMs: 60_000 }
)

replicaTest(
  'a gap belongs to the epoch after it, and a damaged segment has no gaps and no copy',
  'a_^b_|^c',
  async (replica) => {
    const { log } = replica
    const [segment] = replica.segments
    log.replaceEpochs([])
    await recoverLocalEpochs(log)
    assert.equal(replica.epochs, '0@0 1@1 2@3')
    assert.deepEqual(await findOffsetGaps(log, segment), [span(1, 2), span(3, 4)])
    for (const bit of [1, 2]) {
      replica.node.storage.flipBit(pathAt(0), 77, bit)
      assert.deepEqual(await findOffsetGaps(log, segment), [])
      await assert.rejects(prepareCopy(log, segment), /is damaged/)
    }
  }
)

replicaTest(
  'a segment before a hole is not copied, gives no epochs, and does not expire by its own age',
  'a|b|c',
  async (replica) => {
    await replica.restart('clean', () => replica.remove(1))
    const [segment, next] = replica.segments
    await assert.rejects(prepareCopy(replica.log, segment), /waits for its repair/)
    replica.log.replaceEpochs([])
    await assert.rejects(recoverLocalEpochs(replica.log), /cannot be read at offset 1/)
    assert.equal(segment.damagedUntilMs, next.lastModifiedMs)
  }
)

replicaTest(
  'a log without a copy for its skipped batches takes records only from its leader',
  'abc',
  async (replica) => {
    replica.flip(1)
    await replica.restart('recover')
    await replica.repair([])
    replica.findNoCopy()

    const { log } = replica
    const codes = (['client', 'coordinator', 'replication'] as const).map(
      (origin) => log.append(encode('abcd')[3], { origin, leaderEpoch: 0, now: 0 }).errorCode
    )
    assert.deepEqual(codes, [ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.NONE])
  }
)

replicaTest('truncated offsets no longer count as copied, cleaned or deleted', 'abc', async ({ log }) => {
  const { state } = log
  state.copied(3)
  state.cleaned(3)
  log.advanceLogStartOffset(2)
  await log.truncateTo(1)
  assert.equal(state.copiedEndOffset, 1)
  assert.equal(state.cleanedOffset, 1)
  assert.equal(state.logStartOffset, 1)
})

replicaTest(
  'a tiered log syncs each new epoch, and a batch larger than its segments is replicated',
  '',
  async (replica) => {
    await replica.write('a')
    replica.node.storage.failNext({ operation: 'sync', path: /leader-epoch/ })
    replica.log.assignEpoch(1, 1)
    await replica.log.whenIdle()
    assert.equal(replica.log.directory.state, 'offline')
  },
  { ...TIERED, segmentBytes: 50 }
)

replicaTest(
  'flush.messages goes on after a flush that a full disk has refused',
  '',
  async (replica) => {
    const { log } = replica
    for (let times = 0; times < 2; times++) fill(replica, /leader-epoch/)
    for (const expected of [0, 4]) {
      log.directory.setWritable()
      replica.append('ab')
      await replica.sleep(500)
      assert.equal(log.state.syncedOffset, expected)
    }
  },
  { flushMessages: 2 }
)
