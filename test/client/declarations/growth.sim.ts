// The topics that a component creates with a replication factor of its own grow with the cluster, unless a user has
// chosen that factor.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { retryTopics } from '@odradek/client'
import { GROWTH_ONLY, readGrowth } from '@odradek/client/internal'
import { growthProperties } from '@odradek/config'
import { SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { Flow, MIGRATION } from '../../../packages/services/mirror/test/flow.ts'
import { SchemasTopic } from '../../../packages/services/registry-server/test/simulated.ts'
import { call } from '../../../packages/services/registry-server/test/support.ts'

const settings = {
  ...growthProperties(new Map()),
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

function fail(): never {
  throw new Error('The handler fails')
}

/** Waits for a topic that matches, and returns the number of replicas to which each match grows. */
async function readGoals(cluster: SimulatedCluster, pattern: RegExp) {
  const list = async () => [...(await cluster.admin.listTopics()).keys()].filter((name) => pattern.test(name))
  await cluster.until(async () => (await list()).length > 0, 30_000)
  const resources = (await list()).map((name) => ({ type: 'TOPIC' as const, name }))
  const described = await cluster.admin.describeConfigs(resources, GROWTH_ONLY)
  return [...described.values()].map((config) => readGrowth(config)?.replicas)
}

for (const [replicationFactor, goal] of [
  [undefined, 3],
  [1, undefined]
]) {
  const outcome = goal ? 'grow by default' : 'keep a chosen factor'

  test(`retry topics ${outcome}, like their origin`, () =>
    withCluster({ settings }, async (cluster) => {
      await cluster.admin.createTopics([{ name: 'orders', replicationFactor }])
      await cluster.kafka.producer().send('orders', { value: 'x' })
      const consumer = cluster.kafka.consumer({ groupId: 'billing', autoOffsetReset: 'earliest' })
      const running = consumer.run('orders', fail, {
        retry: retryTopics({ delaysMs: [60_000], create: true }),
        deadLetter: 'dead'
      })
      assert.deepEqual(await readGoals(cluster, /retry/), [goal])
      await consumer.close()
      await running
    }))

  test(`the topics that a worker creates ${outcome}, like those of its jobs`, () =>
    withCluster({ settings }, async (cluster) => {
      await cluster.admin.createTopics([{ name: 'jobs', replicationFactor }])
      const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
      await cluster.admin.incrementalAlterConfigs([{ type: 'GROUP', name: 'workers', ops }])
      await cluster.kafka.producer().send('jobs', { value: 'x' })
      const consumer = cluster.kafka.shareConsumer({ groupId: 'workers' })
      const working = consumer.run('jobs', () => 'release' as const)
      assert.deepEqual(await readGoals(cluster, /unfinished/), [goal])
      await consumer.close()
      await working
    }))

  test(`the registry's topics ${outcome}`, () =>
    withCluster({ settings }, async (cluster) => {
      const registry = new SchemasTopic(cluster, 'schemas').open({ replicationFactor })
      await call(registry, 'POST /subjects/s/versions', { schema: '"int"' })
      assert.deepEqual(await readGoals(cluster, /^schemas$/), [goal])
    }))

  test(`a mirror's copies ${outcome}`, () =>
    withCluster({ name: 'west', topics: { orders: 1 } }, async (west) => {
      const east = await SimulatedCluster.create(west.sim, { name: 'east', settings })
      await new Flow(west, east).start({ ...MIGRATION, ...(replicationFactor && { 'replication.factor': '1' }) })
      assert.deepEqual(await readGoals(east, /^orders$/), [goal])
    }))
}
