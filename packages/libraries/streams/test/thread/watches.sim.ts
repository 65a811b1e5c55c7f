// What a thread learns about the inputs of earlier subtopologies, and about deleted topics.
import assert from 'node:assert/strict'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import { partial } from '@odradek/testkit/partial'
import { StreamsBuilder } from '../../src/dsl/streams-builder.ts'
import { DeletedTopicsWatch } from '../../src/thread/deleted-topics.ts'
import { UpstreamWatch } from '../../src/thread/upstream-watch.ts'
import { createHost, deleteBefore, fill, IN_0, scenario } from './support.ts'

/** The inputs lead through `middle` to `last`. */
function watchChain(cluster: SimulatedCluster, inputs: string | RegExp) {
  const builder = new StreamsBuilder()
  builder.stream(inputs).to('middle')
  builder.stream('middle').to('last')
  builder.stream('last')
  const host = createHost(cluster)
  const watch = new UpstreamWatch(partial({ ...host, topology: builder.build().builder }))

  /** Gives the watch one look at the cluster, and returns the topics whose idle clocks run. */
  const look = async (): Promise<string[]> => {
    await cluster.sleep(1000)
    watch.caughtUpAgoMs('middle', 0)
    await cluster.sleep(500)
    return ['middle', 'last'].filter((topic) => watch.caughtUpAgoMs(topic, 0) < Infinity)
  }
  const commit = (topic: string, partition: number, offset: number) =>
    cluster.admin.alterConsumerGroupOffsets('app', [{ topic, partition, offset }])
  return { host, watch, look, commit }
}

scenario(
  'an idle clock waits until each record of the earlier subtopologies is committed or deleted',
  { in1: 2, in2: 2, middle: 2, last: 1 },
  async (cluster) => {
    for (const topic of ['in1', 'in2', 'middle']) await fill(cluster, { topic, partition: 1 }, 2)
    await fill(cluster, { topic: 'in1', partition: 0 }, 2)
    const { look, commit } = watchChain(cluster, /in\d/)
    await commit('in2', 1, 2)
    await deleteBefore(cluster, { topic: 'in1', partition: 0 }, 2)
    await deleteBefore(cluster, { topic: 'in1', partition: 1 }, 1)
    assert.deepEqual(await look(), [], 'one record of in1 is left')

    await deleteBefore(cluster, { topic: 'in1', partition: 1 }, 2)
    await look()
    await look()
    assert.deepEqual(await look(), ['middle'])

    await commit('middle', 1, 2)
    await look()
    assert.deepEqual(await look(), ['middle', 'last'])
  }
)

scenario(
  'the ends of earlier inputs are kept until they are committed, and read again after a failure',
  { in: 1, middle: 1, last: 1 },
  async (cluster) => {
    const { host, watch, look, commit } = watchChain(cluster, 'in')
    await fill(cluster, IN_0, 5)
    assert.deepEqual(await look(), [])

    await fill(cluster, IN_0, 4)
    await commit('in', 0, 5)
    assert.ok((await look()).includes('middle'), 'later records do not hold back the first proof')
    await look()
    assert.ok(watch.caughtUpAgoMs('middle', 0) > 3000, 'the clock stays at the time of those ends')

    await cluster.admin.deleteTopics(['in'])
    await cluster.createTopics({ in: 1 })
    cluster.inject('OffsetFetch', { error: 'GROUP_AUTHORIZATION_FAILED', times: 1 })
    await look()
    assert.equal(host.warnings.filter((line) => line.includes('idle clock')).length, 1)
    await look()
    assert.ok(watch.caughtUpAgoMs('middle', 0) < 1000, 'the end of the deleted topic is forgotten')
    assert.ok(watch.caughtUpAgoMs('middle', 600) > 3000, 'only a fetch after the proof counts')

    const requests = cluster.inject('ListOffsets', { error: 'LEADER_NOT_AVAILABLE' })
    await look()
    watch.close()
    await cluster.sleep(500)
    const { count } = requests
    assert.ok(count > 1)
    await cluster.sleep(5000)
    assert.equal(requests.count, count, 'a close ends the retries')
    assert.equal(host.warnings.filter((line) => line.includes('idle clock')).length, 1)
  }
)

scenario('an idle clock waits for an earlier input that does not exist', { middle: 1, last: 1 }, async (cluster) => {
  const { look } = watchChain(cluster, 'in')
  assert.deepEqual(await look(), [])

  await cluster.createTopics({ in: 1 })
  await look()
  assert.deepEqual(await look(), ['middle', 'last'])
})

scenario('a topic counts as deleted only when it is missing twice in a row', { in: 1 }, async (cluster) => {
  const watch = new DeletedTopicsWatch(createHost(cluster), [IN_0])
  for (const _ of ['one lagging broker', 'another']) {
    const missing = cluster.inject('DescribeTopicPartitions', { error: 'UNKNOWN_TOPIC_OR_PARTITION', times: 1 })
    await cluster.until(() => missing.count === 1)
    await cluster.sleep(3000)
    assert.deepEqual(watch.deleted, [])
  }

  await cluster.admin.deleteTopics(['in'])
  await cluster.until(() => watch.signal.aborted)
  assert.deepEqual(watch.deleted, ['in'])
})
