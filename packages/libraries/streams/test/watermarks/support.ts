// Scenarios in virtual time, with a topic `in` of two partitions.
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { SimulatedCluster } from '../simulated.ts'

export function scenario(
  name: string,
  run: (cluster: SimulatedCluster) => Promise<void>,
  options: Parameters<typeof simulate>[0] = { seed: 1 }
): void {
  test(name, async () => {
    await simulate(options, async (sim) => {
      const cluster = await SimulatedCluster.start(sim, { in: 2 }, 1, { 'log.retention.ms': '-1' })
      await sim.complete(run(cluster))
    })
  })
}

export async function write(
  { kafka }: SimulatedCluster,
  topic: string,
  partition: number,
  timestamps: readonly number[]
) {
  await using producer = kafka.producer()
  await producer.sendBatch(
    topic,
    timestamps.map((timestamp) => ({ partition, key: 'k', value: 'v', timestamp }))
  )
}

export async function openTransaction({ kafka }: SimulatedCluster, partition: number) {
  const producer = kafka.producer({ transactionalId: 'other' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send('in', { partition, key: 'k', value: 'v', timestamp: 500 })
  return producer
}
