// Damage, repair and compaction of batches with several records, whose first and last offsets differ.
import assert from 'node:assert/strict'
import { Cleaner } from '../../../src/cleaner/cleaner.ts'
import { findOffsetGaps, prepareCopy, repairWithoutTornTail, scrubSegment } from '../../../src/index.ts'
import { append, appendMarker, batchOf } from '../../support.ts'
import { COMPACT, pathAt, type Replica, replicaTest, span } from '../replica.ts'

const TEXT = '(abc)(def)(gh)|(ij)'
const clean = (replica: Replica) => new Cleaner(replica.manager).runOnce().then(() => replica.read())

for (const [what, offset, byte, expected] of [
  ['overlaps the one before it', 3, 7, 'abc???ghij'],
  ['overlaps the next one', 0, 7, '??????ghij'],
  ['reaches into the next segment', 6, 7, 'abcdef??ij'],
  ['has a damaged record', 3, 66, 'abc???ghij']
] as const) {
  for (const config of [{}, COMPACT])
    replicaTest(
      `a batch of a ${config === COMPACT ? 'compacted' : 'plain'} log that ${what} is not passed on, and is repaired`,
      TEXT,
      async (replica) => {
        const {
          log,
          segments: [segment]
        } = replica
        replica.flip(offset, { byte })
        await clean(replica)
        await assert.rejects(prepareCopy(log, segment), /is damaged/)
        assert.equal(segment.isRemoved, false)
        assert.deepEqual(await findOffsetGaps(log, segment), [])
        await replica.inspect()
        assert.equal(await replica.read(), expected)
        await replica.repair([TEXT])
        assert.equal(await replica.read(), 'abcdefghij')
      },
      config
    )
  if (byte === 7)
    replicaTest(
      `recovery corrects a batch that ${what}`,
      TEXT,
      async (replica) => {
        replica.flip(offset, { byte })
        await replica.restart('kill')
        assert.equal(await replica.read(), 'abcdefghij')
        assert.equal(replica.log.damage.health, 'intact')
      },
      COMPACT
    )
}

replicaTest(
  'a hole takes no batch that crosses its ends, and its segments begin at their first offsets',
  'a|(bc)(de)|f',
  async (replica) => {
    await replica.restart('clean', () => Promise.all([1, 3].map((offset) => replica.remove(offset))))
    await replica.repair(['(abc)(de)f'])
    await replica.repair(['a(bc)(def)'])
    assert.equal(await replica.read(), 'a????f')
    await replica.repair(['a(bc)(de)f'])
    assert.equal(await replica.read(), 'abcdef')
    assert.deepEqual(
      replica.segments.map(({ baseOffset }) => baseOffset),
      [0, 1, 3, 5]
    )
  },
  { segmentBytes: 100 }
)

replicaTest('each range that is given up keeps its own markers and bytes', 'x~ay~bc|d', async (replica) => {
  for (const offset of [1, 2, 5]) replica.flip(offset)
  await replica.inspect()
  await replica.repair([], [span(2, 9)])
  assert.equal(await replica.read(), 'x??y~?cd')
  await replica.repair([], [span(1, 3), span(5, 6)])
  assert.equal(await replica.read(), 'x--y~-cd')
  assert.deepEqual(
    replica.segments[0].abortedTxns?.map(({ lastOffset }) => lastOffset),
    [1, 4]
  )
  assert.deepEqual(
    replica.files(/damaged/).map((path) => path.split('.')[0]),
    [1, 5].map((offset) => pathAt(offset, ''))
  )
})

replicaTest('a torn end that was synced and never committed is kept in a file', '', async (replica) => {
  replica.append('a(bc)d')
  await replica.restart('recover', () => replica.flip(1))
  await replica.repair([])
  await repairWithoutTornTail(replica.log)
  const sizes = replica.files(/damaged/).map((path) => replica.node.storage.peek(path).length)
  assert.equal(await replica.read(), 'a')
  assert.deepEqual(sizes, [79 + 70])
})

replicaTest(
  'the indexes of a copy, and those that are built again, are those that the log has written',
  `(xx)~${TEXT}`,
  async (replica) => {
    const suffixes = ['.index', '.timeindex', '.txnindex']
    const files = () => suffixes.map((suffix) => Buffer.from(replica.node.storage.peek(pathAt(0, suffix))))
    const written = files()
    await replica.write('^k')
    const { indexes } = await prepareCopy(replica.log, replica.segments[0])
    assert.deepEqual(
      [indexes.offset, indexes.timestamp, indexes.transaction, String(indexes.leaderEpoch)],
      [...written, '0\n1\n0 0\n']
    )
    for (const how of ['kill', 'clean'] as const) {
      await replica.restart(how, () => replica.remove(0, suffixes))
      await replica.read()
      assert.deepEqual(files(), written)
    }
    // The aborted transaction now begins at its second record.
    replica.node.storage.flipBit(pathAt(0, '.txnindex'), 17)
    await scrubSegment(replica.log, replica.segments[0], async () => {})
    await replica.inspect()
    await replica.repair([])
    assert.deepEqual(files(), written)
    assert.equal(replica.suspicions, 1)
  }
)

replicaTest(
  'passes that end within a batch go on with its other keys, and keep its tombstones until then',
  'ab(cBAd)|e',
  async (replica) => {
    const { manager, log } = replica
    manager.updateSettings({ cleaner: { ...manager.settings.cleaner, dedupeBufferBytes: 40 } })
    assert.equal(await clean(replica), '__c__de')
    assert.equal(log.state.cleanedOffset, 6)
  },
  { ...COMPACT, minCleanableDirtyRatio: 0, deleteRetentionMs: 0 }
)

replicaTest(
  'the last batch of a producer keeps its sequence when all its records are cleaned away',
  '(xy)~a|b',
  async (replica) => {
    assert.equal(await clean(replica), '--~ab')
  },
  COMPACT
)

replicaTest(
  'a transaction that begins first and is aborted last replaces no value, and records without a key go',
  'k',
  async (replica) => {
    const { log } = replica
    append(
      log,
      batchOf([{ key: 'k', value: 'v' }], { producerId: 2, producerEpoch: 0, baseSequence: 0, isTransactional: true })
    )
    replica.append('x~')
    appendMarker(log, { producerId: 2, producerEpoch: 0, isAbort: true })
    append(log, batchOf(['no key']))
    await replica.write('a|b')
    log.updateConfig({ ...log.config, ...COMPACT })
    assert.equal(await clean(replica), 'k--~~_ab')
    assert.equal(await replica.aborted(), '2-3 1-4')
  }
)

replicaTest(
  'min.compaction.lag.ms goes by the times of the records, also after a restart',
  '(aa)|b',
  async (replica) => {
    await replica.restart()
    await replica.sleep(2000)
    assert.equal(await clean(replica), 'aab')
  },
  { ...COMPACT, minCompactionLagMs: 1000 }
)

replicaTest(
  'a noted gap explains no other missing offsets, and stays when the cleaner notes more',
  'ab|c|db|d|e',
  async (replica) => {
    replica.log.updateConfig({ ...replica.config, segmentBytes: 1 })
    await replica.write('b|f')
    assert.equal(await clean(replica), 'a_c__debf')
    await replica.restart()
    assert.equal(replica.isReported, false)
    await replica.restart('clean', () => replica.remove(5).then(() => replica.node.storage.truncate(pathAt(0), 0)))
    assert.equal(await replica.read(), '??c???ebf')
  },
  COMPACT
)

replicaTest(
  'a truncation within a gap leaves no hole before the next segment',
  'a__b',
  async (replica) => {
    await replica.log.truncateTo(2)
    await replica.log.damage.saveNotes()
    await replica.write('|c')
    await replica.restart()
    assert.equal(await replica.read(), 'a_c')
    assert.equal(replica.isReported, false)
  },
  COMPACT
)
