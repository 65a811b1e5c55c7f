// Which logs may have gaps, and what a repair records about them.
import assert from 'node:assert/strict'
import { describeCopy, judgeCopy } from '../../src/log/continuation.ts'
import { COMPACT, type Replica, replicaTest } from './replica.ts'

/** Without notes, startup estimates a record of compaction from the topic's policy alone. */
async function compactBriefly(replica: Replica): Promise<void> {
  for (const isCompact of [true, false]) {
    await replica.restart('clean', () => {
      replica.config = { ...replica.config, isCompact }
    })
  }
}

replicaTest(
  'a log that was set to compact but never cleaned takes no copy with a hole',
  'ab|cde|f|g',
  async (replica) => {
    await compactBriefly(replica)
    await replica.restart('clean', () => replica.remove(2))
    await replica.repair(['abc_efg'])
    assert.equal(await replica.read(), 'ab???fg')

    await replica.repair(['abc_efg', 'abcdefg'])
    assert.equal(await replica.read(), 'abcdefg')
  }
)

replicaTest(
  'a compacted log relies on all its committed records after a repair from a cleaned copy',
  'ab|cd|a|e',
  async (replica) => {
    await replica.restart('clean', () => replica.remove(2))
    await replica.repair(['_bcdae'])
    await replica.restart('power-loss')
    assert.equal(await replica.read(), '_bcdae')
    assert.equal(judgeCopy(describeCopy(replica.log.state, 4), { divergingOffset: 4 }), 'lostSuccessors')
  },
  COMPACT
)

replicaTest(
  'a repaired log no longer relies on the source that it was copied from',
  'ab|cd|a|e',
  async (replica) => {
    const removals = { endOffset: 9, id: 7, cleanedOffset: 9 }
    const judge = () => judgeCopy(describeCopy(replica.log.state), { removals, gapEndOffset: 9 })
    await replica.restart('clean', () => replica.remove(2))
    replica.log.state.setRemovals({ endOffset: 9, id: 1, source: { id: 7, sinceOffset: 0, cleanedOffset: 9 } })
    assert.equal(judge(), 'continue')

    await replica.repair(['_bcdae'])
    assert.equal(judge(), 'missedRemovals')
  },
  COMPACT
)
