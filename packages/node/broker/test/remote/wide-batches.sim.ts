// Copies whose batches have several records, and offsets that lie within a batch or a copy.
import assert from 'node:assert/strict'
import { iterateBatches } from '@odradek/protocol'
import { parseAbortedTxns } from '@odradek/storage'
import { isUnwanted } from '../../src/remote/copy/expiry.ts'
import { copiedEndOffset, isStored } from '../../src/remote/metadata/lineage.ts'
import { restoreReplica } from '../../src/remote/read/restore-replica.ts'
import { away, before, ID, offsetsIn, type Replica, replicaTest, span } from './replica.ts'

const ONE = { maxBytes: 1, minOneBatch: true }

function openRemote(replica: Replica) {
  replica.start('follower')
  return replica.log.remote ?? assert.fail()
}

replicaTest('each offset is read from its batch, with one request for each chunk', '2^3323|33|a', async (replica) => {
  await replica.tier()
  const remote = openRemote(replica)
  const bases = [0, 2, 5, 8, 10, 13, 16]
  for (let offset = 18; offset >= 0; offset--) {
    const expected = bases.findLast((base) => base <= offset)
    assert.deepEqual(offsetsIn(await remote.read(offset, ONE)), [expected])
    assert.equal(offsetsIn({ buffers: [(await remote.readCopy(offset))!] })[0], expected)
  }
  assert.equal(replica.store.fetchedBytes, replica.segments.finishedBytes)
})

replicaTest('searches by time find records within batches, after any log start offset', '', async (replica) => {
  const times = [1, 9, 3, 2, 4, 1, 3, 8, 2, 5, 2, 7, 1, 6, 7, 4, 3, 2]
  replica.timestampAt = (offset) => times[offset]
  await replica.write('3|3|333|2|a')
  await replica.tier()
  const remote = openRemote(replica)
  for (const start of times.keys()) {
    replica.log.advanceLogStartOffset(start)
    const first = (time: number) =>
      times
        .map((timestamp, offset) => ({ timestamp, offset, leaderEpoch: 0 }))
        .find(({ timestamp, offset }) => offset >= start && timestamp >= time)
    assert.deepEqual(await remote.offsetOfMaxTimestamp(), first(Math.max(...times.slice(start))))
    for (let time = 1; time < 10; time++) assert.deepEqual(await remote.offsetForTimestamp(time), first(time))
  }
})

for (const [what, harm] of Object.entries<(replica: Replica) => unknown>({
  record: (replica) => replica.flip(0, 3),
  offset: (replica) => replica.parts(0).get('log')?.writeBigInt64BE(7n, 85)
}))
  replicaTest(
    `all offsets of a batch with a damaged ${what} are lost, until the last of them is deleted`,
    '3333|a',
    async (replica) => {
      const { checks, signal, log } = replica
      await replica.tier()
      harm(replica)
      assert.equal(await checks.findEvidence(span(0, 12), signal), undefined)
      for (const start of [0, 4]) {
        log.advanceLogStartOffset(start)
        await checks.review(signal)
        assert.deepEqual(checks.lostSpans(), [span(Math.max(3, start), 6)])
      }
    }
  )

for (const damaged of [[0], [3], [3, 6], [3, 9], [12]])
  replicaTest(`giving up the damaged batches at ${damaged} keeps all other records`, '', async (replica) => {
    replica.timestampAt = () => replica.world.clock.now()
    await replica.write('33333|a')
    await replica.tier()
    for (const offset of damaged) replica.flip(0, offset)
    const tiered = replica.start('leader')
    await tiered.checks.findEvidence(span(0, 15), replica.signal)
    await tiered.giveUp([span(0, 15)], async () => false)
    for (const isRestarted of [false, true]) {
      if (isRestarted) tiered.close()
      const { checks } = isRestarted ? replica.start('leader') : tiered
      const read = (offset: number) => replica.log.remote?.read(offset, ONE) ?? assert.fail()
      for (let offset = 14; offset >= 0; offset--) {
        const { buffers } = await read(offset).catch(() => checks.review(replica.signal).then(() => read(offset)))
        const [{ count, baseOffset }] = iterateBatches(buffers[0])
        const base = offset - (offset % 3)
        assert.equal(count === 0 ? 'given up' : baseOffset, damaged.includes(base) ? 'given up' : base)
      }
    }
  })

replicaTest(
  'a copy is evidence for all its offsets, and is wanted while one of them is in the log',
  '33333|a',
  async (replica) => {
    const { checks, signal, log } = replica
    await replica.copier.copyAll()
    for (const endOffset of [4, 15]) assert.ok(await checks.findEvidence(span(1, endOffset), signal))
    for (const start of [14, 15]) {
      log.advanceLogStartOffset(start)
      assert.equal(isUnwanted(replica.copies[0], log, 0), start === 15)
    }
  }
)

replicaTest(
  'copying continues after remote offsets that the metadata lacks, and not after half of another history',
  '2|2|2|a^b|c',
  async (replica) => {
    const { state } = replica.log
    for (const index of [0, 2]) await replica.copier.copy(state.segments[index])
    const peer = await replica.peer('222|ab|')
    await peer.copier.copy(peer.log.state.segments[1])
    await replica.dropLocal(6)
    const segments = await replica.metadata.catchUp(ID)
    assert.equal(copiedEndOffset(segments, state), 6)
    assert.equal(isStored(segments, state, 0), false)
    assert.equal(isStored(segments, state, 4), true)
  }
)

replicaTest('a leader whose epochs hide its remote records takes those of the store', '2^2|2|a', async (replica) => {
  await replica.tier()
  const epochs = [...replica.log.leaderEpochs]
  replica.log.replaceEpochs([epochs[0], { epoch: 1, startOffset: 1 }])
  replica.start('leader')
  await replica.sleep()
  assert.deepEqual(replica.log.leaderEpochs, epochs)
})

replicaTest(
  'the local half of a lost copy is copied again, though it is not known to be committed',
  '2|2|a',
  async (replica) => {
    const { checks, offload, signal, log, storeCheck } = replica
    await replica.copyFromPeer('22|')
    await replica.dropLocal(2)
    log.updateHighWatermark(2)
    replica.lose(0, 'offset')
    await checks.scrub(span(0, 4), signal, async () => {})
    before(storeCheck, 'checkLost', away)
    await assert.rejects(offload.replaceLost(), /away/)
    await offload.replaceLost()
    assert.equal(replica.listed, '0-3 2-3')
    assert.deepEqual(checks.lostSpans(), [span(0, 2)])
  }
)

replicaTest(
  'a follower secures its uncommitted records, and continues after the copy that ends first',
  'a',
  async (replica) => {
    const { services, chunks, partition, log } = replica
    for (const text of ['a33|', 'a|3|']) await replica.copyFromPeer(text)
    log.updateHighWatermark(0)
    const leader = {
      logStartOffset: 0,
      listOffset: async () => 4,
      endOffsetForEpoch: async () => ({ epoch: 0, endOffset: 9 })
    }
    const restore = (secure: () => Promise<void>) => restoreReplica(services, chunks, { partition, leader }, secure)
    await assert.rejects(restore(away), /away/)
    replica.lose(0)
    await restore(async () => {})
    assert.equal(log.logEndOffset, 4)
    assert.equal(replica.segments.newest?.endOffset, 6)
  }
)

replicaTest('an elected replica keeps records that it does not know to be committed', '2', async (replica) => {
  await replica.copyFromPeer('22|')
  replica.log.updateHighWatermark(0)
  replica.start('elected')
  await replica.sleep()
  assert.equal(replica.log.logEndOffset, 2)
  assert.deepEqual(replica.partition.events, ['leads'])
})

replicaTest(
  'copies that list different aborted transactions give all of them in the order of their markers',
  'axXyY|a',
  async (replica) => {
    for (const text of ['axX_Y|', 'a_XyY|']) await replica.copyFromPeer(text)
    await replica.dropLocal()
    const txns = await openRemote(replica).abortedTransactions(0, 2)
    assert.deepEqual(
      txns.map(({ lastOffset }) => lastOffset),
      [2]
    )
  }
)

replicaTest(
  'offsets without metadata are given up with an abort of only the open transactions',
  '',
  async (replica) => {
    replica.timestampAt = () => replica.world.clock.now()
    await replica.write('x!y|Y2|^a')
    await replica.copier.copy(replica.log.state.segments[0])
    await replica.dropLocal()
    const tiered = replica.start('leader')
    await tiered.scrub()
    await tiered.giveUp([span(3, 6)], async () => false)
    const parts = replica.parts(1)
    assert.deepEqual(parseAbortedTxns(parts.get('transaction')!, 3), [
      { producerId: 2, firstOffset: 2, lastOffset: 3, lastStableOffset: 2 }
    ])
    assert.equal(String(parts.get('leaderEpoch')), '0\n1\n0 0\n')
    assert.equal(parts.get('producerSnapshot')?.length !== 0, true)
  }
)

replicaTest('the lag of a copy counts from the time of its records', '2|a', async (replica) => {
  replica.configure({}, { localRetentionBytes: -1, copyLagMs: 60_000, copyLagBytes: -1 })
  await replica.copier.copyAll()
  assert.equal(replica.listed, '0-1')
})
