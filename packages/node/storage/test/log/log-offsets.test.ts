// Logs whose offsets all differ: synced, committed, written and appended records, and remote and local ones.
import assert from 'node:assert/strict'
import { ErrorCode } from '@odradek/protocol'
import { writeHighWatermarks, writeRecoveryPoints } from '../../src/directory/directory-files.ts'
import { deleteOldSegments } from '../../src/index.ts'
import { diskError, encode, pathAt, type Replica, replicaTest, span, TIER, TIERED } from '../damage/replica.ts'
import { batchOf } from '../support.ts'

const offsets = ({ log: { state } }: Replica) => [
  state.recoveryPoint,
  state.syncedOffset,
  state.highWatermark,
  state.writtenOffset,
  state.logEndOffset
]
const checkpoint = ({ node }: Replica, name: string) =>
  Number(String(node.storage.peek(`/data/${name}-offset-checkpoint`)).split(' ')[2])

/**
 * After two flushed records, one more is committed, a marker is written, and two records wait a second for their write.
 */
async function spread(replica: Replica): Promise<void> {
  replica.append('x!')
  await replica.sleep(100)
  assert.equal(replica.log.updateHighWatermark(3), 3)
  replica.before({ operation: 'write', path: /log$/ }, () => replica.sleep(1000))
  replica.append('ef')
}

replicaTest(
  'only written records are read and acknowledged, and only committed ones deleted',
  'ab',
  async (replica) => {
    await spread(replica)
    const { log } = replica
    for (const offset of [0, 3, 4])
      assert.equal((await log.read(offset, { maxBytes: 1000, endOffset: 6 })).nextOffset, 4)
    assert.equal(log.ackOffset, 4)
    assert.equal(log.lastStableOffset, 2)
    assert.equal(log.directory.unwrittenBytes(), 140)
    assert.equal(log.advanceLogStartOffset(4), false)
  }
)

replicaTest(
  'a start after a kill trusts only what was synced, and shows only what was committed',
  'ab',
  async (replica) => {
    await spread(replica)
    await Promise.all([writeRecoveryPoints, writeHighWatermarks].map((write) => write(replica.log.directory)))
    await replica.restart('kill')
    assert.deepEqual(offsets(replica), [2, 2, 3, 4, 4])
    assert.equal(replica.log.lastStableOffset, 2)
  }
)

replicaTest('a clean stop syncs uncommitted records, which stay uncommitted', 'ab', async (replica) => {
  await spread(replica)
  await replica.restart()
  assert.deepEqual(offsets(replica), [6, 6, 3, 6, 6])
  assert.equal(checkpoint(replica, 'recovery-point'), 6)
})

replicaTest('a truncation neither syncs nor commits the records that it leaves', 'ab', async (replica) => {
  await spread(replica)
  await replica.log.truncateTo(5)
  assert.deepEqual(offsets(replica), [2, 2, 3, 5, 5])
  assert.equal(replica.log.lastStableOffset, 2)
})

replicaTest('a truncation whose remaining records meet a full disk ends at the written ones', 'ab', async (replica) => {
  await spread(replica)
  replica.node.storage.failNext({ operation: 'write', path: /log$/, code: 'ENOSPC' })
  await replica.log.truncateTo(5)
  assert.deepEqual(offsets(replica), [2, 2, 3, 4, 4])
})

replicaTest('a replay has the uncommitted batches too, and commits none', 'ab', async (replica) => {
  await spread(replica)
  const { log } = replica
  await log.flush()
  log.damage.requireReplay(3)
  await replica.inspect()
  await replica.repair([])
  assert.deepEqual(replica.files(/skipped/), [], 'the replay has ended')
  assert.equal(log.lastStableOffset, 2, 'the marker above the high watermark does not count yet')
  assert.deepEqual(replica.files(/snapshot$/), [pathAt(6, '.snapshot')])
})

replicaTest(
  'records that are written during a sync are acknowledged after the next one',
  'a',
  async (replica) => {
    const { log } = replica
    const acknowledged: number[] = []
    log.setListener({ onWritten: (offset) => acknowledged.push(offset), onFailed() {} })
    replica.before({ operation: 'write', path: /log$/ }, () => replica.append('c'))
    replica.before({ operation: 'write', path: /log$/, skip: 1 }, () => replica.sleep(100))
    replica.before({ operation: 'sync', path: /log$/ }, () => replica.sleep(200))
    replica.before({ operation: 'sync', path: /log$/, skip: 1 }, () => Promise.reject(diskError('EIO')))
    replica.append('b')
    await replica.sleep(1000)
    assert.deepEqual(acknowledged, [2])
    assert.deepEqual(offsets(replica), [2, 2, 1, 3, 3])
  },
  { flushMessages: 1 }
)

replicaTest(
  'flush.messages counts committed records too, and a start syncs uncommitted ones that need it',
  '',
  async (replica) => {
    for (const expected of [0, 2, 2]) {
      replica.append('a')
      await replica.sleep(100)
      replica.log.updateHighWatermark(9)
      assert.equal(replica.log.state.syncedOffset, expected)
    }
    replica.config.durability = 'sync'
    await replica.restart('kill')
    await replica.sleep(100)
    assert.equal(replica.log.ackOffset, 3)
  },
  { flushMessages: 2 }
)

replicaTest('memory whose records wait for their write is not used again', '', async (replica) => {
  const { log } = replica
  log.node.tail.budgetBytes = 0
  replica.append('a')
  log.node.tail.adopt(Buffer.alloc(2 ** 21))
  await log.flush()
  assert.equal(await replica.read(), 'a')
})

replicaTest(
  'a batch that overlaps the end of the log is refused, and only the quorum may use the reserve',
  'a',
  async ({ log }) => {
    const append = (text: string, origin: 'raft' | 'replication') =>
      log.append(encode(text)[0], { origin, leaderEpoch: 0, now: 0 }).errorCode
    assert.equal(append('(ab)', 'replication'), ErrorCode.INVALID_RECORD)
    assert.equal(append('(ab)', 'raft'), ErrorCode.INVALID_RECORD)
    log.directory.setReadOnly('it is full')
    assert.equal(append('_b', 'replication'), ErrorCode.KAFKA_STORAGE_ERROR)
    assert.equal(append('_b', 'raft'), ErrorCode.NONE)
    const truncation = log.truncateTo(1)
    assert.equal(append('__c', 'raft'), ErrorCode.KAFKA_STORAGE_ERROR)
    await truncation
  }
)

replicaTest(
  'the start of a tiered log is that of its remote records, for producers, readers and checkpoints',
  'ab|c',
  async (replica) => {
    const { log } = replica
    log.state.copied(2)
    replica.before({ operation: 'read', path: /log$/ }, () => deleteOldSegments(log, { unwanted: [span(0, 2)] }))
    assert.equal((await log.read(0, { maxBytes: 100 })).errorCode, ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE)
    log.advanceLogStartOffset(1)
    const results = [0, 0, 5].map((baseSequence) =>
      log.append(batchOf(['v'], { producerId: 1, producerEpoch: 0, baseSequence }), {
        origin: 'client',
        leaderEpoch: 0,
        now: 0
      })
    )
    await replica.sleep(100)
    assert.deepEqual(
      results.map(({ logStartOffset }) => logStartOffset),
      [1, 1, 1]
    )
    assert.equal(checkpoint(replica, 'log-start'), 1)
    assert.equal(log.updateHighWatermark(0), 2)
  },
  TIERED
)

replicaTest(
  'a timestamp in the future keeps no copied segment on the disk, but one that is not copied',
  'a|b',
  async (replica) => {
    const { log, config } = replica
    log.state.copied(1)
    await replica.sleep(2000)
    for (const isCopying of [false, true]) {
      log.updateConfig({ ...config, tier: { ...TIER, isCopying, localRetentionBytes: -1, localRetentionMs: 1000 } })
      assert.equal(await deleteOldSegments(log, { unwanted: [span(0, 1)] }), Number(isCopying))
    }
    assert.equal(log.state.activeSegment.baseOffset, 1, 'the active segment is not closed for its age')
  },
  { ...TIERED, retentionMs: 1000 }
)

replicaTest(
  'only a leader expires records of a topic that delivers at a time, up to the first that waits',
  'a|b|c',
  async ({ log }) => {
    assert.equal(await deleteOldSegments(log), 0)
    log.retainedFrom = () => 1
    assert.equal(await deleteOldSegments(log), 1)
  },
  { deliversAtTime: true, retentionBytes: 0 }
)

replicaTest(
  'a follower of a topic that delivers at a time removes its copied segments',
  'a|b',
  async ({ log }) => {
    log.state.copied(1)
    assert.equal(await deleteOldSegments(log, { unwanted: [span(0, 1)] }), 1)
  },
  { ...TIERED, deliversAtTime: true }
)

replicaTest('a transaction above the high watermark makes no uncommitted record stable', 'a', async (replica) => {
  replica.append('bx')
  await replica.log.flush()
  assert.equal(replica.log.lastStableOffset, 1)
})

replicaTest('records that replace as many truncated bytes are synced', 'ab', async (replica) => {
  await replica.log.truncateTo(1)
  replica.before({ operation: 'sync', path: /log$/ }, () => Promise.reject(diskError('EIO')))
  await assert.rejects(replica.write('c'))
})

replicaTest('an abort that replaces a truncated one survives a power loss', 'xa~|b', async (replica) => {
  await replica.log.truncateTo(1)
  await replica.write('~a|c')
  assert.equal(replica.segments[0].areIndexesSynced, true)
  assert.equal(await replica.aborted(), '0-1')
  await writeRecoveryPoints(replica.log.directory)
  await replica.restart('power-loss')
  assert.equal(await replica.read(), 'x~ac')
  assert.equal(await replica.aborted(), '0-1')
})

for (const [code, state] of [
  ['EBUSY', 'online'],
  ['EIO', 'offline']
])
  replicaTest(
    `${code} at the removal of an expired segment leaves the directory ${state}`,
    'a|b',
    async (replica) => {
      await deleteOldSegments(replica.log)
      replica.before({ operation: 'unlink' }, () =>
        Promise.reject(Object.assign(diskError(code), { syscall: 'unlink' }))
      )
      await replica.sleep(2000)
      assert.equal(replica.log.directory.state, state)
    },
    { retentionBytes: 70, fileDeleteDelayMs: 1000 }
  )
