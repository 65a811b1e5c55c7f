// Which logs may have gaps, and what a repair records about them.
import assert from 'node:assert/strict'
import { type Replica, replicaTest } from './replica.ts'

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
