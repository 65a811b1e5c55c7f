import assert from 'node:assert/strict'
import { ALL, FIRST, scenario } from '../../contract/consumer-scene.ts'

scenario('several workers share a stream with manual acknowledgements, even while it has no records', async (scene) => {
  const { application, cluster, seen } = scene
  const stream = scene.consumer().stream('t', { ack: 'manual' })
  const work = async (): Promise<void> => {
    for await (const record of stream) {
      await cluster.sleep(100)
      seen.push(record.offset)
      record.ack()
    }
  }
  const workers = [work(), work(), work()].map((worker) => scene.follow(worker))

  await cluster.until(() => seen.length === ALL.length)
  await application.fill(FIRST, 2)
  await cluster.until(() => seen.length === ALL.length + 2)
  await scene.kafka.close()
  assert.deepEqual(seen, [...ALL, 5, 6])
  assert.equal(await scene.committed(), 7)
  assert.deepEqual(workers, Array(3).fill({ state: 'resolved' }))
})
