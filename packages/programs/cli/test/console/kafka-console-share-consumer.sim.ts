import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import { main } from '../../src/commands/kafka-console-share-consumer.ts'
import { memoryIo } from '../support/memory-io.ts'

const INTEGERS = '--formatter-property value.deserializer=org.apache.kafka.common.serialization.IntegerDeserializer'
const settings = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

test('--release returns a printed record to the group, but not one that is rejected as unprintable', () =>
  withCluster({ topics: { t: 1 }, settings }, async (cluster) => {
    const consume = async (flags: string) => {
      const io = memoryIo({ world: cluster.machine('console').world })
      const line = `--bootstrap-server ${cluster.brokers[0]} --topic t --group g ${flags}`
      assert.equal(await main(line.split(' '), io), 0)
      return io.stdout()
    }
    await cluster.kafka.producer().sendBatch('t', [{ value: 'no integer' }, { value: 'four' }])
    await cluster.admin.alterShareGroupOffsets('g', [{ topic: 't', partition: 0, offset: 0 }])

    const printed = await consume(`--release --reject-message-on-error --max-messages 2 ${INTEGERS}`)
    assert.equal(printed, `${Buffer.from('four').readInt32BE()}\n`)
    assert.equal(await consume('--timeout-ms 10000'), 'four\n')
  }))
