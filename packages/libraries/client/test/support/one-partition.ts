// A consumer of one partition on a real broker, in virtual time.
import { type Machine, type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { Consumer, ConsumerOptions, Kafka } from '../../src/index.ts'

export const topicPartition = { topic: 'a', partition: 0 }

export interface Reader {
  readonly cluster: SimulatedCluster
  /** Its name is `reader`. */
  readonly machine: Machine
  readonly kafka: Kafka
  /** Of the group `g`. */
  readonly consumer: Consumer
  /** Returns the offset that the group has committed. */
  committed(): Promise<number | undefined>
  /** Returns the virtual time until a promise settles. */
  measureMs(ending: Promise<unknown>): Promise<number>
}

export interface ReaderOptions {
  /** The value of each record is its offset. Default 5. */
  readonly count?: number
  readonly keys?: readonly string[]
  readonly consumer?: ConsumerOptions
  /** Default true. A test that subscribes needs false. */
  readonly isAssigned?: boolean
}

export function withReader(options: ReaderOptions, scenario: (reader: Reader) => Promise<void>): Promise<void> {
  const { count = 5, keys = [], isAssigned = true } = options

  return withCluster({ topics: { a: 1 } }, async (cluster) => {
    const records = Array.from({ length: count }, (_, offset) => ({ key: keys.at(offset), value: String(offset) }))
    await cluster.kafka.producer().sendBatch('a', records)

    const committed = async () => {
      const [{ offsets }] = (await cluster.admin.listConsumerGroupOffsets(['g'])).values()
      return offsets.get('a-0')?.offset
    }
    const measureMs = async (ending: Promise<unknown>) => {
      const startMs = cluster.sim.nowMs
      await ending
      return cluster.sim.nowMs - startMs
    }
    // The first request for a group starts its coordinator.
    await committed()

    const machine = cluster.machine('reader')
    const kafka = cluster.connect(machine.world, { requestTimeoutMs: 2_000, defaultApiTimeoutMs: 10_000 })
    const consumer = kafka.consumer({ groupId: 'g', autoOffsetReset: 'earliest', ...options.consumer })
    if (isAssigned) consumer.assign([topicPartition])
    await scenario({ cluster, machine, kafka, consumer, committed, measureMs })
  })
}

export async function pollRecords(consumer: Consumer): Promise<void> {
  while ((await consumer.poll()).isEmpty);
}
