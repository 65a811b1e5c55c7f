import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { PartitionLogs, topicConfigFrom } from '../../src/lifecycle/partition-logs.ts'
import { ALL, FIRST, namesWhere, openAll } from '../support/four-partitions.ts'
import { fail } from '../support/virtual-node.ts'

test('only the log that could not be created counts as new while a directory is offline', async (t) => {
  const { node } = await openAll()
  const { image } = node
  const logs = new PartitionLogs({ ...node, metadata: { readDeletedTopics: fail }, onMisplaced() {} })
  const open = ({ topic, partition }: (typeof ALL)[0], mayExist: boolean) =>
    logs
      .open({
        image,
        topic: image.topic(topic) ?? assert.fail(),
        index: partition,
        registration: image.partition(topic, partition) ?? assert.fail(),
        config: topicConfigFrom(node.config, image, topic),
        mayExist
      })
      .then(
        () => true,
        () => false
      )
  node.logs.liveDirectories[0].fail(new Error('planned'), 'a write')
  t.mock.method(node.logs, 'create', fail, { times: 1 })
  await open(ALL[0], false)
  const opened = await Promise.all(ALL.map((one) => open(one, true)))
  assert.deepEqual(
    namesWhere(ALL, (_, at) => opened[at]),
    [FIRST]
  )

  node.replicas.setOffline('events', 0, ErrorCode.KAFKA_STORAGE_ERROR)
  assert.deepEqual(
    namesWhere(
      ALL,
      ({ topic, partition }) => node.replicas.missingCode(topic, partition) === ErrorCode.KAFKA_STORAGE_ERROR
    ),
    [FIRST]
  )
})
