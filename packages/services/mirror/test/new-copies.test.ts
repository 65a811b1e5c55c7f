import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NewCopies } from '../src/new-copies.ts'
import { Topics } from '../src/topics.ts'
import { createPair, failure, outcomes, topics } from './pairs.ts'

function createCluster(name: string, retentionMs: string) {
  const configs = { 'retention.ms': retentionMs, 'cleanup.policy': 'delete', 'message.timestamp.type': 'CreateTime' }
  const entries = Object.entries(configs).map(([name, value]) => ({ name, value, source: 'DEFAULT_CONFIG' }))
  return {
    listTopics: topics(name),
    describeTopics: () => outcomes({ [name]: { partitions: [{ replicas: [{}] }, { replicas: [{}] }] } }),
    describeConfigs: () => outcomes({ [`TOPIC:${name}`]: { name, entries } })
  }
}

const endAt = (offset: number) => ({ topic: 'west.a', offset })

test('a copy with an unreadable end offset waits, and gets overrides only if it proves to be empty', async () => {
  for (const [lateOffset, expectedChanges] of [
    [5, 0],
    [0, 1]
  ]) {
    const responses = [
      outcomes({ 'west.a-0': endAt(0) }, { 'west.a-1': failure('REQUEST_TIMED_OUT', true) }),
      outcomes({ 'west.a-0': endAt(0), 'west.a-1': endAt(lateOffset) })
    ]
    const changes: unknown[] = []
    const pair = createPair({}, createCluster('a', '-1'), {
      ...createCluster('west.a', '1000'),
      listOffsets: () => responses.shift(),
      incrementalAlterConfigs: (resources: unknown) => changes.push(resources) && outcomes()
    })
    const found = new Topics(pair, () => undefined)
    const copies = new NewCopies(pair, found)
    const wanted = new Map([['a', 2]])

    assert.deepEqual(await copies.protect(wanted), new Map())
    assert.equal(changes.length, 0)
    assert.equal(found.isIncomplete, true)

    assert.deepEqual(await copies.protect(wanted), wanted)
    assert.equal(changes.length, expectedChanges)
  }
})
