// Runs alone, because it counts steps. A fetch must cost the same however many partitions are idle.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import { countSteps } from '@odradek/testkit/count-steps'

test('a record of one busy partition costs the same beside 3 and 59 idle partitions', async () => {
  const steps: number[] = []
  for (const count of [4, 60]) {
    await withCluster({ topics: { a: count } }, async (cluster) => {
      const producer = cluster.kafka.producer()
      const consumer = cluster.kafka.consumer({ autoOffsetReset: 'earliest' })
      consumer.assign(Array.from({ length: count }, (_, partition) => ({ topic: 'a', partition })))
      const passRecords = async (partition: number, recordCount: number): Promise<void> => {
        for (let index = 0; index < recordCount; index++) {
          await producer.send('a', { partition, value: 'x' })
          assert.deepEqual(
            (await consumer.poll(5_000)).toArray().map((record) => record.partition),
            [partition]
          )
        }
      }
      await cluster.sleep(5_000)
      await passRecords(0, 3)
      steps.push(await countSteps(() => passRecords(0, 20)))
      await passRecords(count - 1, 1)
    })
  }
  assert.ok(steps[1] <= steps[0] * 1.2, `${steps} steps`)
})
