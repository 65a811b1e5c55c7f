// The replicas of a compacted topic, with their records of removed tombstones: the leader that removed one, and a
// follower that has copied the log since.
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { eventually } from '@odradek/testkit'
import { parseSegmentNotes } from '../../../packages/node/storage/src/damage/segment-notes.ts'
import { archived } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { startNode, type TestNode } from './test-node.ts'

const WAIT_MS = 60_000
export const CLUSTER = {
  dataDir: 'data',
  brokers: 2,
  config: { 'log.cleaner.backoff.ms': 50, 'min.insync.replicas': 1 }
}
export const CONFIGS = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': '0',
  'min.cleanable.dirty.ratio': '0',
  'segment.ms': '1'
}

export const removals = archived({
  name: 'removals',
  title: 'the replicas of a compacted topic remember which tombstones were removed, and what they were copied from',

  async record() {
    await using node = await startNode(CLUSTER)
    const ids = node.broker.brokers.map(({ id }) => id)
    await node.admin.createTopics([{ name: 'users', replicasAssignments: { 0: [ids[0]] }, configs: CONFIGS }])
    await node.producer.send('users', { key: 'ann', value: 'kept' })
    await node.producer.send('users', { key: 'bob', value: 'deleted' })
    await node.producer.send('users', { key: 'bob', value: null })
    await compactUntil(node, async () => assert.deepEqual(await readUsers(node), ['ann kept']))

    await node.admin.alterPartitionReassignments([{ topic: 'users', partition: 0, targetReplicas: ids }])
    await expectInSync(node)
    await node.broker.stop()
    const [leader, follower] = readNotes().map((notes) => notes.removals)
    assert.equal(leader?.endOffset, 3)
    assert.equal(follower?.source?.id, leader.id)
    writeJson('removals.json', [leader, follower])
  },

  async verify() {
    await using node = await startNode(CLUSTER)
    await expectInSync(node)

    // The cleaner rewrites the notes from the state that the brokers have loaded.
    const { offset } = await node.producer.send('users', { key: 'ann', value: 'updated' })
    await compactUntil(node, () => assert.ok(readNotes().every(({ cleanedOffset }) => cleanedOffset > offset)))
    assert.deepEqual(
      readNotes().map((notes) => notes.removals),
      readJson('removals.json')
    )
    await eventually(async () => assert.deepEqual(await readUsers(node), ['ann updated']), WAIT_MS)
  }
})

/** Keeps rolling the active segment, which the cleaner leaves alone. */
export function compactUntil({ producer }: TestNode, check: () => unknown): Promise<void> {
  return eventually(async () => {
    await producer.send('users', { key: 'filler', value: '' })
    await check()
  }, WAIT_MS)
}

export function expectInSync({ admin }: TestNode): Promise<void> {
  return eventually(async () => {
    assert.equal((await admin.describeTopics(['users'])).get('users')?.partitions[0].isr.length, 2)
  }, WAIT_MS)
}

export async function readUsers(node: TestNode): Promise<string[]> {
  return (await node.read('users')).map(({ key, value }) => `${key} ${value}`).filter((line) => line !== 'filler ')
}

/** In the order of the brokers. */
export function readNotes() {
  const files = globSync('data/**/users-0/odradek-segments').sort()
  return files.map((file) => parseSegmentNotes(readFileSync(file, 'utf8')) ?? assert.fail(`${file} is unreadable`))
}
