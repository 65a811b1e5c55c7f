import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ApiVersionsRequest, ApiVersionsResponse } from '@odradek/protocol'
import { BrokerPeers, type Peers } from '../../src/cluster/broker-peers.ts'
import { brokerRecord, idFor, VirtualNode } from '../support/virtual-node.ts'

const assertClosed = (connection: ReturnType<Peers['get']>) =>
  assert.rejects(async () => connection?.request(ApiVersionsRequest, ApiVersionsResponse, {}), /closed/i)

test('a broker that moves, or returns under its old name, gets a new connection, and the others keep theirs', async () => {
  const node = new VirtualNode()
  const peers = new BrokerPeers(node, 'test')
  const at = (port: number) => ({ endPoints: [{ name: 'PLAINTEXT', host: 'moved', port }] })

  for (const change of [at(9092), at(9192), { ...at(9192), incarnationId: idFor('again') }]) {
    const [old, other] = [peers.get(2), peers.get(3)]
    node.publish(brokerRecord(2, change))

    assert.notEqual(peers.get(2), old)
    assert.equal(peers.get(3), other)
    await assertClosed(old)
  }
})

test('a retry after the stop of its broker opens no new connection', async () => {
  const peers = new BrokerPeers(new VirtualNode(), 'test')
  const connection = peers.get(2)
  peers.close()

  await assertClosed(connection)
  assert.equal(peers.get(2), undefined)
})
