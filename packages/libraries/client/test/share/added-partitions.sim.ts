import assert from 'node:assert/strict'
import { type Application, scenariosOn } from '../support/application.ts'

const settings = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}
const scenario = scenariosOn({ topics: { a: 2 }, settings })

async function consume({ kafka, cluster }: Application): Promise<string[]> {
  await using consumer = kafka.shareConsumer({ groupId: 'g' })
  consumer.subscribe('a')
  const values: string[] = []
  for (const endMs = cluster.sim.nowMs + 12_000; cluster.sim.nowMs < endMs;)
    for (const { value } of await consumer.poll(500)) values.push(String(value))
  return values.sort()
}

scenario('a stopped share group reads an added partition from its first record', async (app) => {
  await app.fill({ topic: 'a', partition: 0 }, 1, 'old')
  assert.deepEqual(await consume(app), [])
  await app.cluster.admin.createPartitions({ a: 3 })
  await app.fill({ topic: 'a', partition: 2 }, 2, 'added')
  assert.deepEqual(await consume(app), ['added0', 'added1'])
})

scenario('a share group with the offset of one partition starts the others at the end, unless added', async (app) => {
  for (const partition of [0, 1]) await app.fill({ topic: 'a', partition }, 2, `old${partition}-`)
  await app.cluster.admin.alterShareGroupOffsets('g', [{ topic: 'a', partition: 0, offset: 1 }])
  await app.cluster.admin.createPartitions({ a: 3 })
  await app.fill({ topic: 'a', partition: 2 }, 1, 'added')
  assert.deepEqual(await consume(app), ['added0', 'old0-1'])
})
