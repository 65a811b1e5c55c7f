import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import { partial } from '@odradek/testkit/partial'
import { BrokerPeers } from '../../src/cluster/broker-peers.ts'
import { countDelayedLags } from '../../src/metrics/delayed-lags.ts'

test("the lags of 2,100 partitions of another leader stay within that broker's limit for a request", () =>
  withCluster({}, async ({ admin, servers, sim }) => {
    const offsets = Array.from({ length: 2100 }, (_, partition) => ({ topic: 'wide', partition, offset: 0 }))
    const configs = { 'odradek.deliver.at.enable': 'true' }
    await admin.createTopics([{ name: 'wide', configs, replicasAssignments: { ...offsets.map(() => [1]) } }])
    await admin.listOffsets(offsets.map((one) => ({ ...one, spec: 'latest' as const })))

    const { config, metadata } = servers.get(1) ?? assert.fail()
    const { world } = sim.node('coordinator')
    const coordinator = {
      world,
      config,
      nodeId: 2,
      image: metadata.image,
      groups: { committedOffsets: () => [offsets] }
    }
    const peers = new BrokerPeers(partial(coordinator), 'metrics')
    const findLag = await countDelayedLags(partial(coordinator), peers)
    assert.deepEqual(new Set(offsets.map(({ partition }) => findLag('wide', partition, 0))), new Set([0]))
  }))
