import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import { Cluster } from '../../../src/network/cluster.ts'
import { mayStoreKeptRetries } from '../../../src/queue/id-support.ts'

test("a worker that lacks its queue's metadata still asks the leader whether it stores kept retries", () =>
  withCluster({ topics: { 'mail.jobs': 1 } }, async (brokers) => {
    let hasAsked = false
    brokers.before('DescribeConfigs', () => (hasAsked = true))
    const cluster = new Cluster({ world: brokers.machine('worker').world, brokers: brokers.brokers })
    assert.equal(await mayStoreKeptRetries(cluster, 'mail.jobs'), true)
    assert.equal(hasAsked, true)
  }))
