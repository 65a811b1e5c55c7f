// Two stopped Streams applications whose tables have missed a tombstone. One of them has read another topic before, which
// only the notes in its offset metadata still show.
import assert from 'node:assert/strict'
import type { UpgradeProblem } from 'odradek/streams'
import { archived } from '../archive.ts'
import { CONFIGS, compactUntil, readUsers } from '../removals.ts'
import { startNode } from '../test-node.ts'
import { NODE, runUntil } from './table-tombstones.ts'

export const tableNotes = archived({
  name: 'table-notes',
  title: 'a table that has missed a tombstone deletes its row, unless it has rows of a former input',

  async record() {
    await using node = await startNode(NODE)
    await node.admin.createTopics(['users', 'former'].map((name) => ({ name, configs: CONFIGS })))
    for (const key of ['ann', 'bob']) await node.producer.send('users', { key, value: 'new' })
    await node.producer.send('former', { key: 'cy', value: 'new' })
    await runUntil(node, 'own', ['ann', 'bob'])

    await runUntil(node, 'moved', ['cy'], { input: 'former' })
    const problems: UpgradeProblem[] = await runUntil(node, 'moved', []).then(
      () => assert.fail('the change is refused'),
      (error) => error.details.problems
    )
    await runUntil(node, 'moved', ['ann', 'bob', 'cy'], { acceptStateLoss: problems.flatMap(({ id }) => id ?? []) })
    await node.admin.deleteTopics(['former'])

    await node.producer.send('users', { key: 'bob', value: null })
    await compactUntil(node, async () => assert.deepEqual(await readUsers(node), ['ann new']))
  },

  async verify() {
    await using node = await startNode(NODE)
    await runUntil(node, 'own', ['ann'])
    await assert.rejects(runUntil(node, 'moved', ['ann']), { reason: 'STATE_RECORDS_DELETED' })
  }
})
