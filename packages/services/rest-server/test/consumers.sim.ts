// The commits of a v2 consumer must never make its group skip records.
import assert from 'node:assert/strict'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import { Instance } from './instance.ts'
import { RECORDS, scenario, values } from './scenario.ts'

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

scenario('a group that has only had empty reads misses no record after a crash', async (cluster) => {
  const read = async (http: Instance) => {
    await http.ask('/consumers/readers', { body: '{"name":"c"}' })
    await http.ask(`${CONSUMER}/assignments`, { body: JSON.stringify({ partitions: [PARTITION] }) })
    return (await http.ask(`${CONSUMER}/records`)).body
  }
  const [first, second] = ['first', 'second'].map((name) => new Instance(cluster, {}, name))
  assert.deepEqual(await read(first), [])
  await cluster.sleep(100)
  first.kill()

  await second.ask(RECORDS, { body: '{"value":"tea"}', headers: { 'idempotency-key': 'a' } })
  assert.deepEqual(await read(second), [{ ...PARTITION, offset: 0, key: null, value: btoa('tea') }])
})

/** An instance with default settings has the partition, which has three records, and has not read yet. */
async function assignWithoutReading(cluster: SimulatedCluster) {
  const http = new Instance(cluster)
  const post = (path: string, body: object) => http.ask(`${CONSUMER}/${path}`, { body: JSON.stringify(body) })
  await cluster.kafka.producer().sendBatch('news', values('a', 'b', 'c'))
  await http.ask('/consumers/readers', { body: '{"name":"c"}' })
  await post('assignments', { partitions: [PARTITION] })
  await cluster.sleep(2000)

  return {
    post,
    read: async () => (await http.ask(`${CONSUMER}/records`)).body.map(({ offset }: { offset: number }) => offset),
    async close() {
      await http.ask(CONSUMER, { method: 'DELETE' })
      const groups = await cluster.admin.listConsumerGroupOffsets(['readers'])
      return groups.get('readers')?.offsets.get('news-0')?.offset
    }
  }
}

scenario('an instance that has not read commits nothing by itself', async (cluster) => {
  const { close } = await assignWithoutReading(cluster)
  assert.equal(await close(), undefined)
})

scenario('an instance that has not read still commits a position that its client has set', async (cluster) => {
  const { post, close } = await assignWithoutReading(cluster)
  await post('positions', { offsets: [{ ...PARTITION, offset: 1 }] })
  assert.equal(await close(), 1)
})

scenario('a commit moves an instance before its first read, and not after it', async (cluster) => {
  const { post, read } = await assignWithoutReading(cluster)
  await post('offsets', { offsets: [{ ...PARTITION, offset: 0 }] })
  assert.deepEqual(await read(), [1, 2])
  await post('offsets', { offsets: [{ ...PARTITION, offset: 0 }] })
  assert.deepEqual(await read(), [])
})

scenario('the first read has the records that were sent since the assignment', async (cluster) => {
  const { read } = await assignWithoutReading(cluster)
  await cluster.kafka.producer().sendBatch('news', values('d'))
  assert.deepEqual(await read(), [3])
})

scenario('a list is rejected only if more than 10,000 of its partitions do not exist', async (cluster) => {
  const http = new Instance(cluster)
  const post = async (path: string, body: object) =>
    (await http.ask(`${CONSUMER}/${path}`, { body: JSON.stringify(body) })).status
  await http.ask('/consumers/readers', { body: '{"name":"c"}' })
  const partitions = Array.from({ length: 10_002 }, (_, partition) => ({ topic: 'news', partition }))
  assert.equal(await post('assignments', { partitions }), 404)
  assert.equal(await post('offsets', { offsets: partitions.map((each) => ({ ...each, offset: 0 })) }), 404)
  assert.equal(await post('subscription', { topics: partitions.map(({ partition }) => `t${partition}`) }), 404)
  assert.equal(await post('assignments', { partitions: partitions.slice(0, 10_001) }), 204)
  assert.equal(await post('assignments', { partitions: partitions.fill(PARTITION) }), 204)
  assert.deepEqual((await http.ask(`${CONSUMER}/assignments`)).body, { partitions: [PARTITION] })
})
