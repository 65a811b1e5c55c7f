// What a short-lived application does to a cluster. Every name is new, and most of what it leaves has to expire.
import assert from 'node:assert/strict'
import { Kafka } from '../../packages/libraries/client/src/index.ts'

/** A topic that stays, so that the offsets and producer ids in it go only by expiry. */
export const LASTING_TOPIC = 'lasting'
const DEADLINE_MS = 60_000

export async function visit(brokers: string, number: number): Promise<void> {
  const name = `visit-${number}`
  const signal = AbortSignal.timeout(DEADLINE_MS)
  await using kafka = new Kafka({ brokers, clientId: name })
  const admin = kafka.admin()
  await admin.createTopics([{ name, numPartitions: 2 }])

  await kafka.producer().send(LASTING_TOPIC, { value: name })
  await kafka.producer({ transactionalId: name }).transaction(async (transaction) => {
    await transaction.send(name, { value: name })
    await transaction.send(LASTING_TOPIC, { value: name })
  })

  const kind = (['classic', 'consumer', 'share'] as const)[number % 3]
  if (kind === 'share') {
    const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
    await admin.incrementalAlterConfigs([{ type: 'GROUP', name, ops }])
    await using consumer = kafka.shareConsumer({ groupId: name })
    await readOne(consumer.stream(name, { signal }), name)
  } else {
    await using consumer = kafka.consumer({ groupId: name, groupProtocol: kind, autoOffsetReset: 'earliest' })
    await readOne(consumer.stream(name, { signal }), name)
    await admin.alterConsumerGroupOffsets(name, [{ topic: LASTING_TOPIC, partition: 0, offset: 1 }])
  }

  // As in Apache Kafka, topics, share groups and the settings of groups never expire.
  if (kind === 'share') {
    await admin.deleteShareGroups([name])
    const ops = [{ name: 'share.auto.offset.reset', op: 'DELETE' } as const]
    await admin.incrementalAlterConfigs([{ type: 'GROUP', name, ops }])
  }
  await admin.deleteTopics([name])
}

async function readOne(records: AsyncIterable<{ value: Buffer | null; ack(): void }>, wanted: string): Promise<void> {
  for await (const record of records) {
    assert.equal(String(record.value), wanted)
    record.ack()
    return
  }
  assert.fail(`${wanted} has not got its record within ${DEADLINE_MS} ms`)
}
