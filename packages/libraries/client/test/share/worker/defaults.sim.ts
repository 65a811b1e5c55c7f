// What a worker gets from a share group with and without settings of its own.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulateKafka } from 'odradek'

const config = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1
}

test('a worker gets the retained and committed records, unless its group says otherwise', () =>
  simulateKafka({ brokers: 1, config }, async (cluster) => {
    await using kafka = cluster.kafka({ logger: {} })
    const admin = kafka.admin()
    await admin.createTopics(['tasks'])
    await admin.incrementalAlterConfigs([
      { type: 'GROUP', name: 'latest', ops: [{ name: 'share.auto.offset.reset', value: 'latest' }] },
      { type: 'GROUP', name: 'uncommitted', ops: [{ name: 'share.isolation.level', value: 'read_uncommitted' }] }
    ])
    const producer = kafka.producer()
    await producer.send('tasks', { value: 'old' })
    await cluster.sleep(2000)

    const seen: Record<string, string[]> = { plain: [], latest: [], uncommitted: [] }
    for (const [groupId, values] of Object.entries(seen)) {
      void kafka.shareConsumer({ groupId }).run('tasks', ({ value }) => void values.push(String(value)))
    }
    await cluster.sleep(8000)
    const aborting = kafka.producer({ transactionalId: 'aborting' }).transaction(async (tx) => {
      await tx.send('tasks', { value: 'aborted' })
      throw new Error('planted')
    })
    await assert.rejects(aborting, /planted/)
    await producer.send('tasks', { value: 'new' })
    await cluster.sleep(3000)
    assert.deepEqual(seen, { plain: ['old', 'new'], latest: ['new'], uncommitted: ['old', 'aborted', 'new'] })
  }))
