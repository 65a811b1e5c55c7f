// The cache of coordinators in a client.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import { Cluster } from '../../src/network/cluster.ts'

test('coordinators are cached for at most a thousand groups', () =>
  withCluster({}, async (brokers) => {
    const { world } = brokers.machine('application')
    const cluster = new Cluster({ world, brokers: brokers.brokers[0], apiTimeoutMs: 10_000, requestTimeoutMs: 2_000 })
    const find = (number: number) => cluster.coordinator('group', `g${number}`)
    for (let number = 0; number < 1_100; number++) assert.equal(await find(number), 1)

    const searches = brokers.inject('FindCoordinator', {})
    for (let number = 100; number < 1_100; number++) await find(number)
    assert.equal(searches.count, 0)

    await find(0)
    assert.equal(searches.count, 1)
  }))
