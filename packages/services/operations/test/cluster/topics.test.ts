import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listTopics } from '../../src/cluster/topics.ts'

const PARTITIONS = 20

/** The partitions that the requests for the topics by size name, for all brokers together. */
async function countNamed({ brokers, topics }: { brokers: number; topics: number }): Promise<number> {
  const summaries = Array.from({ length: topics }, (_, index) => ({
    name: `t${index}`,
    partitions: PARTITIONS,
    offline: 0
  }))
  const sizes = summaries.flatMap(({ name }, size) =>
    Array.from({ length: PARTITIONS }, (_, partition) => [`${name}-${partition}`, { size }] as const)
  )
  const result = (values: Map<string, unknown>) => ({ outcomes: async () => ({ values }) })
  let named = 0
  const admin = {
    describeCluster: async () => ({ nodes: Array.from({ length: brokers }, (_, id) => ({ id })) }),
    describeConfigs: () => result(new Map()),
    listOffsets(partitions: unknown[]) {
      assert.ok(partitions.length < topics * PARTITIONS, 'only the topics on the page need their offsets')
      return result(new Map())
    },
    describeLogDirs(ids: number[], { topicPartitions = [] }) {
      named += ids.length * topicPartitions.length
      return result(new Map([['0', [{ replicas: new Map(sizes) }]]]))
    }
  }
  const clients = { admin, catalog: { read: async () => ({ topics: summaries }) } }

  const query = { search: '', page: 1, hasInternal: false, isFresh: false, sort: '-bytes' }
  const [largest] = (await listTopics(clients as never, query)).topics
  assert.deepEqual([largest.name, largest.bytes], [`t${topics - 1}`, PARTITIONS * (topics - 1)])
  return named
}

test('sorting the topics by size does not send every partition to every broker', async () => {
  const small = await countNamed({ brokers: 3, topics: 300 })
  assert.ok((await countNamed({ brokers: 9, topics: 900 })) <= 3 * small)
})
