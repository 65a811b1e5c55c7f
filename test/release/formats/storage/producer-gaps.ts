// The replicas of a compacted topic, whose segment notes record the offsets that their producer state has not seen: none
// for the leader, and the compacted ones for a follower that has copied the log since.
import assert from 'node:assert/strict'
import { archived } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'
import { CLUSTER, CONFIGS, compactUntil, expectInSync, readNotes, readUsers } from '../removals.ts'
import { startNode, type TestNode } from '../test-node.ts'

const readGapEnds = () => readNotes().map((notes) => notes.producerGapEndOffset)

export const producerGaps = archived({
  name: 'producer-gaps',
  title: 'a replica of a compacted topic remembers whether its producer state has missed removed batches',

  async record() {
    await using node = await startNode(CLUSTER)
    const ids = node.broker.brokers.map(({ id }) => id)
    await node.admin.createTopics([{ name: 'users', replicasAssignments: { 0: [ids[0]] }, configs: CONFIGS }])
    await node.producer.send('users', { key: 'bob', value: 'kept' })
    for (const value of ['first', 'second']) await node.producer.send('users', { key: 'ann', value })
    await compactUntil(node, async () => assert.deepEqual(await readUsers(node), ['bob kept', 'ann second']))

    await node.admin.alterPartitionReassignments([{ topic: 'users', partition: 0, targetReplicas: ids }])
    await rewriteNotes(node)
    await node.broker.stop()
    const [leader, follower = 0] = readGapEnds()
    assert.equal(leader, 0)
    assert.ok(follower >= 2)
    writeJson('gap-ends.json', [leader, follower])
  },

  async verify() {
    await using node = await startNode(CLUSTER)
    await rewriteNotes(node)
    assert.deepEqual(readGapEnds(), readJson('gap-ends.json'))
  }
})

/** The cleaner rewrites the notes from the state that the brokers have in memory. */
async function rewriteNotes(node: TestNode): Promise<void> {
  await expectInSync(node)
  const { offset } = await node.producer.send('users', { key: 'ann', value: 'updated' })
  await compactUntil(node, () =>
    assert.ok(readNotes().filter(({ cleanedOffset }) => cleanedOffset > offset).length === 2)
  )
}
