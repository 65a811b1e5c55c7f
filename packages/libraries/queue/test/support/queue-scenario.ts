// Runs a test of kafka.queue on a real broker in virtual time.
import { test } from 'node:test'
import { type Kafka, type Queue, type SimulatedKafka, simulateKafka } from 'odradek'

export interface Scene extends Pick<SimulatedKafka, 'sleep' | 'now' | 'brokers' | 'spawn'> {
  readonly kafka: Kafka
  readonly queue: Queue<string>
  readonly connect: () => Kafka
  readonly warnings: readonly string[]
}

export const EMPTY = { waiting: 0, active: 0, delayed: 0, failed: 0, isExact: true }
const SMALL = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1
}

export function scenario(name: string, body: (scene: Scene) => Promise<void>, config = {}, brokers = 1): void {
  test(name, () =>
    simulateKafka({ brokers, config: { ...SMALL, ...config } }, async (cluster) => {
      const { sleep, now, brokers, spawn } = cluster
      const warnings: string[] = []
      const connect = () => cluster.kafka({ logger: { warn: (text: string) => warnings.push(text) } })
      const kafka = connect()
      await body({ kafka, queue: kafka.queue<string>('mail'), connect, warnings, sleep, now, brokers, spawn })
      await kafka.close()
    })
  )
}

/** Starts a worker. The returned list grows with its jobs. */
export function collect<V>(queue: Queue<V, never>): V[] {
  const values: V[] = []
  void queue.work(({ value }) => values.push(value))
  return values
}
