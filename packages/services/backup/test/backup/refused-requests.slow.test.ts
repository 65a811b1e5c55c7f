import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { backUp, openArchive, restore } from '@odradek/backup'
import { Admin, Cluster } from '@odradek/client/internal'
import { createNodeWorld } from '@odradek/world/node'
import { Kafka, startKafka } from 'odradek'

test('a refused request fails a backup or makes it partial, and the next one is whole', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-backup-'))
  await using broker = await startKafka({ topics: [{ name: 'orders', partitions: 1 }] })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  await kafka.producer().sendBatch('orders', [{ value: 'a' }, { value: 'b' }])

  const world = createNodeWorld({ logLevel: 'OFF' })
  const cluster = new Cluster({ world, brokers: broker.bootstrapServers })
  await using admin = new Admin(cluster)
  const archive = openArchive(world, folder.path, t.signal)
  const job = { cluster, admin, archive, reporter: { warn: () => {}, progress: () => {} } }

  for (const api of ['DescribeAcls', 'DescribeConfigs', 'DescribeClientQuotas', 'ListGroups'] as const) {
    using _fault = broker.inject(api, { error: 'CLUSTER_AUTHORIZATION_FAILED' })
    await assert.rejects(backUp(job), /authoriz/i, api)
  }
  assert.deepEqual((await archive.list()).finished, [])

  // The log still has its first offset, so this error is no reason to skip it.
  for (const api of ['ListOffsets', 'Fetch'] as const) {
    using _fault = broker.inject(api, { error: 'OFFSET_OUT_OF_RANGE' })
    assert.match((await backUp(job)).problems.join(), /orders-0 is not backed up/, api)
  }

  broker.inject('Fetch', { error: 'NOT_LEADER_OR_FOLLOWER', times: 1 })
  assert.deepEqual((await backUp(job)).problems, [])
  assert.equal((await restore(job, { topics: ['orders'], newName: 'copy' })).topics[0].offsets, 2)
})
