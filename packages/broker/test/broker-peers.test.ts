import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Simulation } from '@odradek/world/sim'
import { BrokerPeers } from '../src/cluster/broker-peers.ts'
import type { ClusterView } from '../src/cluster/cluster-view.ts'
import { brokerRecord, VirtualNode } from './support/virtual-node.ts'

test('a broker that returns under its old name gets a new connection', (t) => {
  const registration = { fenced: false, incarnationId: 'a', listeners: new Map([['IN', { host: 'b', port: 9092 }]]) }
  const cluster = {
    world: new Simulation({ seed: 1 }).node('a').world,
    config: { interBrokerListenerName: 'IN' },
    image: { brokers: new Map([[2, registration]]) }
  }
  const peers = new BrokerPeers(cluster as unknown as ClusterView, 'test')
  const first = peers.get(2) ?? assert.fail()
  const close = t.mock.method(first, 'close')
  assert.equal(peers.get(2), first)
  registration.incarnationId = 'b'
  assert.notEqual(peers.get(2), first)
  assert.equal(close.mock.callCount(), 1)
})

test('a retry after the stop of its broker opens no new connection', (t) => {
  const peers = new BrokerPeers(new VirtualNode(), 'test')
  const close = t.mock.method(peers.get(2) ?? assert.fail(), 'close')
  peers.close()
  assert.deepEqual([close.mock.callCount(), peers.get(2) === undefined], [1, true])
})

test('a broker whose host or port changes gets a new connection, and the others keep theirs', () => {
  const node = new VirtualNode()
  const peers = new BrokerPeers(node, 'test')
  for (const port of [9092, 9192]) {
    const before = [peers.get(2), peers.get(3)]
    node.publish(brokerRecord(2, { endPoints: [{ name: 'PLAINTEXT', host: 'moved', port }] }))
    assert.deepEqual([peers.get(2) === before[0], peers.get(3) === before[1]], [false, true])
  }
})
