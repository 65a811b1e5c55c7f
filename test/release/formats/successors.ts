// A compacted log whose segment notes record the records that have replaced older values.
import assert from 'node:assert/strict'
import { archived } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { CONFIGS, compactUntil, readNotes, readUsers } from './removals.ts'
import { startNode, type TestNode } from './test-node.ts'

const NODE = { dataDir: 'data', config: { 'log.cleaner.backoff.ms': 50 } }

export const successors = archived({
  name: 'successors',
  title: 'a compacted log remembers up to which offset and epoch its records have replaced older values',

  async record() {
    await using node = await startNode(NODE)
    await node.admin.createTopics([{ name: 'users', numPartitions: 1, configs: CONFIGS }])
    await node.producer.send('users', { key: 'ann', value: 'first' })
    await replaceAndStop(node, 'second')
    writeJson('successors.json', readNotes()[0].successors)
  },

  async verify() {
    assert.deepEqual(readNotes()[0].successors, readJson('successors.json'))
    await using node = await startNode(NODE)
    await replaceAndStop(node, 'third')
  }
})

async function replaceAndStop(node: TestNode, value: string): Promise<void> {
  const { offset } = await node.producer.send('users', { key: 'ann', value })
  await compactUntil(node, async () => assert.deepEqual(await readUsers(node), [`ann ${value}`]))
  await node.broker.stop()

  const { endOffset, lossEpoch } = readNotes()[0].successors ?? assert.fail('the notes have no successors')
  assert.ok(endOffset > offset)
  assert.equal(lossEpoch, -1)
}
