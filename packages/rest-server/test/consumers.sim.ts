// A consumer of the v2 API must not commit an offset of a deleted topic: its group would skip records of the new topic.
import assert from 'node:assert/strict'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import { Instance } from './instance.ts'
import { scenario, values } from './scenario.ts'

const CONSUMER = '/consumers/readers/instances/c'
const PARTITION = { topic: 'news', partition: 0 }

/** The consumer delivers one of three records and buffers the others. Then the topic is recreated with new records. */
async function recreateWhileConsuming(cluster: SimulatedCluster) {
  const http = new Instance(cluster)
  const post = (path: string, body?: object) => http.ask(path, { method: 'POST', body: body && JSON.stringify(body) })
  await cluster.kafka.producer().sendBatch('news', values('old 0', 'old 1', 'old 2'))
  await post('/consumers/readers', { name: 'c', 'auto.offset.reset': 'earliest', 'auto.commit.enable': 'false' })
  await post(`${CONSUMER}/assignments`, { partitions: [PARTITION] })
  assert.equal((await http.ask(`${CONSUMER}/records?max_bytes=1`)).body.length, 1)

  await cluster.admin.deleteTopics(['news'])
  await cluster.createTopics({ news: 1 })
  await cluster.kafka.producer().sendBatch('news', values('new 0', 'new 1'))
  await cluster.sleep(5000)

  return {
    async commit(body?: object) {
      const { status } = await post(`${CONSUMER}/offsets`, body)
      const groups = await cluster.admin.listConsumerGroupOffsets(['readers'])
      return { status, offset: groups.get('readers')?.offsets.get('news-0')?.offset }
    }
  }
}

scenario('a commit without offsets skips no record of a recreated topic', async (cluster) => {
  const { commit } = await recreateWhileConsuming(cluster)
  assert.deepEqual(await commit(), { status: 200, offset: 0 })
})

scenario('a commit of offsets from before the topic was recreated is rejected', async (cluster) => {
  const { commit } = await recreateWhileConsuming(cluster)
  assert.deepEqual(await commit({ offsets: [{ ...PARTITION, offset: 0 }] }), { status: 409, offset: undefined })
})
