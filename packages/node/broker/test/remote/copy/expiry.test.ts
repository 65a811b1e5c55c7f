import assert from 'node:assert/strict'
import { isObsolete, retainedStartOffset } from '../../../src/remote/copy/expiry.ts'
import { replicaTest } from '../replica.ts'

replicaTest('missing records do not expire by the age of the records before them', 'a|b', async ({ log, segments }) => {
  log.updateConfig({ ...log.config, isDelete: true, retentionMs: 1000 })
  // `largestTimestamp` includes the hole at the end of the segment.
  Object.defineProperty(log.state.segments[0], 'largestTimestamp', { value: 5000 })

  assert.equal(retainedStartOffset(segments, log, { now: 3000, overdueOffset: 1 }), 0)
  assert.equal(retainedStartOffset(segments, log, { now: 7000, overdueOffset: 1 }), 1)
})

replicaTest(
  'the total retention counts each record once, and stops at records that must stay',
  'ab|cd|ef|gh|i',
  async (replica) => {
    const { log } = replica
    for (const text of ['ab|cd|', 'a|bc|']) await replica.copyFromPeer(text)
    await replica.dropLocal(2)
    const start = (config: object, overdueOffset = 8): number => {
      replica.configure({ retentionMs: -1, retentionBytes: -1, isDelete: true, ...config })
      return retainedStartOffset(replica.segments, log, { now: 1009, overdueOffset })
    }
    const kept = [8, 7, 6, 5, 4, 3, 2, 1, 0]
    const expected = [0, 2, 3, 4, 4, 6, 6, 8, 8]
    assert.deepEqual(
      kept.map((count) => start({ retentionBytes: 69 * count })),
      expected
    )
    assert.deepEqual(
      kept.map((retentionMs) => start({ retentionMs })),
      expected
    )
    assert.deepEqual(
      [start({}), start({ retentionBytes: 0, isDelete: false }), start({ retentionMs: 0 }, 6)],
      [0, 0, 6]
    )
    log.updateHighWatermark(7)
    assert.equal(start({ retentionMs: 0 }), 6)
    log.retainedFrom = () => 2
    assert.equal(start({ retentionMs: 0 }), 2)
  }
)

replicaTest("a new leader does not count its predecessor's copies twice", 'ab|cd|e', async (replica) => {
  const { log } = replica
  await replica.copyFromPeer('ab|cd|')
  const start = (retentionBytes: number): number => {
    replica.configure({ retentionBytes, isDelete: true })
    return retainedStartOffset(replica.segments, log, { now: 2000, overdueOffset: 0 })
  }
  assert.deepEqual([start(log.state.sizeInBytes), start(69 * 3)], [0, 2])
})

replicaTest('an expired copy takes no uncopied records before it along', 'ab|cd|e', async (replica) => {
  await replica.copier.copy(replica.log.state.segments[1])
  replica.configure({ retentionMs: 0 })
  assert.equal(retainedStartOffset(replica.segments, replica.log, { now: 2000, overdueOffset: 0 }), 0)
})

replicaTest(
  'a copy is obsolete below the start, after another history has expired, or when it is given up',
  'ab|cd|e',
  async (replica) => {
    const { log } = replica
    await replica.tier()
    log.advanceLogStartOffset(2)
    replica.configure({ retentionMs: 100 })
    const leadership = { nodeId: 1, leaderEpoch: 1, now: 2000, copyGraceMs: 10 }
    const inEpoch = (leaderEpoch: number) => ({ leaderEpochs: [{ leaderEpoch, startOffset: 2 }] })
    const state = 'COPY_SEGMENT_STARTED'
    const check = (changes: object) => isObsolete({ ...replica.copies[1], ...changes }, log, leadership)
    const obsolete = [
      replica.copies[0],
      inEpoch(1),
      { ...inEpoch(2), state: 'DELETE_SEGMENT_STARTED' },
      { state },
      { state, endOffset: 4, ...inEpoch(1) },
      { state, brokerId: 2, eventTimestampMs: 1990 }
    ]
    const wanted = [
      { endOffset: 2 },
      inEpoch(2),
      { ...inEpoch(1), maxTimestampMs: 1900 },
      { state, endOffset: 4 },
      { state, brokerId: 2, eventTimestampMs: 1991 }
    ]
    assert.deepEqual([...obsolete, ...wanted].filter(check), obsolete)
    replica.configure({ isDelete: false })
    assert.equal(check(inEpoch(1)), false)
    replica.configure({ isDelete: true })
    log.replaceEpochs([])
    assert.equal(check(inEpoch(1)), false)
  }
)

replicaTest('a remote segment is kept until the log start offset passes its last record', 'ab|c', async (replica) => {
  await replica.tier()
  const isObsoleteAt = (startOffset: number): boolean => {
    replica.log.advanceLogStartOffset(startOffset)
    return isObsolete(replica.copies[0], replica.log, { nodeId: 1, leaderEpoch: 1, now: 2000, copyGraceMs: 10 })
  }
  assert.deepEqual([0, 1, 2].map(isObsoleteAt), [false, false, true])
})

replicaTest('no local segment expires behind remote offsets that the metadata lacks', 'a|b|c', async (replica) => {
  await replica.dropLocal(1)
  replica.configure({ retentionMs: 0 })
  assert.equal(retainedStartOffset(replica.segments, replica.log, { now: 2000, overdueOffset: 2 }), 0)
})
