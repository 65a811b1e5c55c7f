// O5 on three replicas, one of which is stopped while the value is erased.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'

const LAG_MS = 60_000
const PASS_MS = 3_000

test('an erased value leaves the files of each replica in time, and of a stopped one once it has caught up', async () => {
  await withCluster({ brokerCount: 3, settings: { 'log.cleaner.backoff.ms': '1000' } }, async (cluster) => {
    const configs = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': String(LAG_MS) }
    await cluster.admin.createTopics([{ name: 'customers', replicationFactor: 3, configs }])

    async function findHolders(): Promise<number[]> {
      const ids = new Set<number>()
      for (const id of cluster.servers.keys()) {
        const { disk } = cluster.sim.node(`broker-${id}`).world
        for (const name of await disk.readdir('/data/customers-0')) {
          if ((await disk.readFile(`/data/customers-0/${name}`)).includes('secret')) ids.add(id)
        }
      }
      return [...ids].sort()
    }

    await using producer = cluster.kafka.producer()
    await producer.send('customers', { key: 'alice', value: 'secret', timestamp: 1 })
    await cluster.sleep(LAG_MS + PASS_MS)
    assert.deepEqual(await findHolders(), [1, 2, 3])

    await cluster.stopBroker(3)
    await producer.send('customers', { key: 'alice', value: null, timestamp: 2 })
    await cluster.sleep(LAG_MS + PASS_MS)
    assert.deepEqual(await findHolders(), [])

    await cluster.restartBroker(3)
    await cluster.until(() => cluster.servers.get(3)?.replicas.get('customers', 0)?.highWatermark === 2)
    await cluster.sleep(PASS_MS)
    assert.deepEqual(await findHolders(), [])
  })
})
