import assert from 'node:assert/strict'
import { type Application, scenariosOn } from '../support/application.ts'

const settings = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}
const scenario = scenariosOn({ topics: { a: 2 }, settings })

async function consume({ kafka, cluster }: Application, topic = 'a'): Promise<string[]> {
  await using consumer = kafka.shareConsumer({ groupId: 'g' })
  consumer.subscribe(topic)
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

for (const departure of ['closes', 'changes its topics', 'stays'] as const) {
  scenario(`a later member and a topic that is created after its first subscriber ${departure}`, async (app) => {
    const { kafka, cluster } = app
    // This member keeps the group from becoming empty.
    await using other = kafka.shareConsumer({ groupId: 'g' })
    await using first = kafka.shareConsumer({ groupId: 'g' })
    other.subscribe('a')
    first.subscribe('b')
    await Promise.all([other.poll(6000), first.poll(6000)])
    if (departure === 'closes') await first.close()
    if (departure === 'changes its topics') {
      first.subscribe('a')
      await first.poll(6000)
    }

    await cluster.createTopics({ b: 1 })
    await app.fill({ topic: 'b', partition: 0 }, 1, 'early')
    assert.deepEqual(await consume(app, 'b'), departure === 'stays' ? ['early0'] : [])
    await app.fill({ topic: 'b', partition: 0 }, 1, 'late')
    assert.deepEqual(await consume(app, 'b'), ['late0'])
  })
}
