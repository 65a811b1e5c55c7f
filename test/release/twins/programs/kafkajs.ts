// A consumer of the kafkajs adapter, which can forward its records with the adapter's producer.
import type { EachBatchPayload, EachMessagePayload } from '@odradek/kafkajs'
import type { Dice } from '../dice.ts'
import { adapterWorlds } from '../play/virtual-globals.ts'
import { SECOND } from '../scenario.ts'
import { type CommonPlan, GROUP_ID, type Member, whenAborted } from './member.ts'

export interface KafkajsPlan extends CommonPlan {
  readonly kind: 'kafkajs'
  readonly fromBeginning?: boolean
  readonly usesBatches?: boolean
  readonly commitsManually?: boolean
  readonly forwards?: boolean
  readonly concurrency?: number
}

export function chooseKafkajs(dice: Dice): Partial<KafkajsPlan> {
  return {
    fromBeginning: dice.maybe(0.6, true),
    ...dice.some(0.3, {
      usesBatches: [true],
      commitsManually: [true],
      forwards: [true],
      concurrency: [3],
      failure: ['once']
    }),
    settings: dice.some(0.15, { sessionTimeout: [10 * SECOND], maxBytesPerPartition: [1024], readUncommitted: [true] })
  }
}

export async function runKafkajs(plan: KafkajsPlan, member: Member): Promise<void> {
  const { Kafka, logLevel } = member.release.kafkajs()
  const clientId = member.node.name
  adapterWorlds.set(clientId, member.options.world)
  const kafka = new Kafka({ clientId, brokers: member.options.brokers, logLevel: logLevel.NOTHING })
  const [consumer, producer] = [kafka.consumer({ groupId: GROUP_ID, ...plan.settings }), kafka.producer()]
  const topics = [...(plan.reads ?? 'a')]

  const eachMessage = async ({
    topic,
    partition,
    message
  }: Pick<EachMessagePayload, 'topic' | 'partition' | 'message'>) => {
    await member.handle(message.value)
    if (plan.forwards) await producer.send({ topic: 'out', messages: [{ value: message.value }] })
    if (plan.commitsManually)
      await consumer.commitOffsets([{ topic, partition, offset: String(Number(message.offset) + 1) }])
  }
  const eachBatch = async ({ batch, resolveOffset, heartbeat, isRunning, isStale }: EachBatchPayload) => {
    for (const message of batch.messages) {
      if (!isRunning() || isStale()) return
      await eachMessage({ topic: batch.topic, partition: batch.partition, message })
      resolveOffset(message.offset)
      await heartbeat()
    }
  }

  const crashed = Promise.withResolvers<void>()
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    member.recorder.countError('kafkajs')(payload.error)
    if (!payload.restart) crashed.resolve()
  })
  try {
    if (plan.forwards) await producer.connect()
    await consumer.connect()
    await consumer.subscribe({ topics, fromBeginning: plan.fromBeginning })
    await consumer.run({
      autoCommit: !plan.commitsManually,
      partitionsConsumedConcurrently: plan.concurrency,
      ...(plan.usesBatches ? { eachBatch, eachBatchAutoResolve: false } : { eachMessage })
    })
    member.controls.pause = () => consumer.pause([{ topic: 'a' }])
    member.controls.resume = () => consumer.resume([{ topic: 'a' }])
    member.controls.rewind = () => consumer.seek({ topic: 'a', partition: 0, offset: '0' })
    await Promise.race([crashed.promise, whenAborted(member.signal)])
  } finally {
    await consumer.disconnect()
    await producer.disconnect()
  }
}
