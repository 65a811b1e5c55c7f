// What a pass must keep of transactions and producers, and which segments it may merge.
import assert from 'node:assert/strict'
import { encodeBatch, encodeEndTransactionMarker } from '@odradek/protocol'
import { Cleaner } from '../../src/cleaner/cleaner.ts'
import { COMPACT, type Replica, replicaTest } from '../damage/replica.ts'

const EAGER = { ...COMPACT, minCleanableDirtyRatio: 0, deleteRetentionMs: 0 }
const clean = ({ manager }: Replica) => new Cleaner(manager).runOnce()
const appendAt = ({ log }: Replica, baseOffset: number, key: string | null) =>
  log.append(encodeBatch({ baseOffset, partitionLeaderEpoch: 0, timestamp: 4e12, records: [{ key, value: 'v' }] }), {
    origin: 'replication',
    leaderEpoch: 0,
    now: 0
  })
const starts = ({ segments }: Replica) => segments.map(({ baseOffset }) => baseOffset)

replicaTest(
  'an abort in a later segment than its records keeps its index entry',
  'xa|b~|c',
  async (replica) => {
    await clean(replica)
    await replica.restart()
    assert.equal(await replica.read(), '-ab~c')
    assert.equal(await replica.aborted(), '0-3')
  },
  EAGER
)

replicaTest(
  'a pass that starts within a segment takes no earlier abort for that of a later transaction',
  'x~abx!cy~dy!|e',
  async (replica) => {
    const { manager, log } = replica
    manager.updateSettings({ cleaner: { ...manager.settings.cleaner, dedupeBufferBytes: 40 } })
    for (let pass = 0; pass < 12 && log.state.cleanedOffset < 12; pass++) await clean(replica)
    assert.equal(log.state.cleanedOffset, 12)
    assert.equal((await replica.read()).replaceAll(/[_~-]/g, ''), 'abx!cdy!e')
  },
  EAGER
)

replicaTest(
  'an aborted transaction takes no records of the next one with it',
  'x~|y!|a',
  async (replica) => {
    await clean(replica)
    assert.equal(await replica.read(), '_~y!a')
  },
  EAGER
)

replicaTest(
  'of a fenced producer only the marker with its new epoch keeps a header',
  'x~',
  async (replica) => {
    const marker = encodeEndTransactionMarker({
      producerId: 1,
      producerEpoch: 1,
      coordinatorEpoch: 0,
      type: 'ABORT',
      timestamp: 4e12
    })
    assert.equal(replica.log.append(marker, { origin: 'coordinator', leaderEpoch: 0, now: 4e12 }).errorCode, 0)
    for (const text of ['a|', 'b|', 'c|']) {
      await replica.write(text)
      await clean(replica)
    }
    assert.equal(await replica.read(), '__-abc')
  },
  EAGER
)

replicaTest(
  'the last batch of a pass keeps its header, so that readers reach the end',
  'a',
  async (replica) => {
    appendAt(replica, 1, null)
    await replica.write('|')
    await clean(replica)
    assert.equal(await replica.read(), 'a-')
  },
  EAGER
)

replicaTest(
  'merged segments have room for their index entries',
  'a|b|c|d|e|f',
  async (replica) => {
    replica.log.updateConfig({ ...replica.config, segmentIndexBytes: 24 })
    await clean(replica)
    assert.deepEqual(starts(replica), [0, 2, 4, 5])
  },
  EAGER
)

replicaTest(
  'merged segments span no more offsets than an index can name',
  'a|b',
  async (replica) => {
    appendAt(replica, 2 ** 31 - 2, 'k')
    await replica.write('|cd|e|')
    await clean(replica)
    assert.deepEqual(starts(replica), [0, 2 ** 31 - 1, 2 ** 31 + 2])
  },
  EAGER
)
