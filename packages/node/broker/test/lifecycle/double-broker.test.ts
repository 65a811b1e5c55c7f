import assert from 'node:assert/strict'
import { test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { MetadataDelta, MetadataImage, metadataRecord } from '@odradek/metadata'
import { createNodeWorld } from '@odradek/world/node'
import { BrokerLifecycle } from '../../src/lifecycle/broker-lifecycle.ts'
import { controllerWith } from '../support/peers.ts'

test('a broker stops when another process has taken its id', async () => {
  const reasons: string[] = []
  const world = createNodeWorld({ logLevel: 'OFF', onHalt: (reason) => reasons.push(reason) })
  const { config } = loadBrokerConfig({ properties: developmentProperties({ port: 0, dataDir: '/data' }) })
  let incarnationId = ''
  const call = (_api: string, request: { incarnationId: string }) => {
    incarnationId = request.incarnationId
    return Promise.resolve({ errorCode: 0, brokerEpoch: 10 })
  }
  const lifecycle = new BrokerLifecycle({
    world,
    config,
    clusterId: 'cluster',
    features: new Map(),
    previousBrokerEpoch: -1,
    listeners: () => [],
    directories: () => [],
    appliedOffset: () => 0,
    metadata: controllerWith(call)
  })
  const registeredAs = (incarnation: string, brokerEpoch: number): MetadataImage => {
    const delta = new MetadataDelta(MetadataImage.EMPTY)
    const endPoints = [{ name: 'PLAINTEXT', host: 'elsewhere', port: 9092, securityProtocol: 0 }]
    delta.replay(
      metadataRecord('RegisterBrokerRecord', 3, {
        brokerId: 1,
        incarnationId: incarnation,
        brokerEpoch,
        endPoints,
        features: []
      })
    )
    return delta.apply({ offset: brokerEpoch, epoch: 1, timestampMs: 0 })
  }
  const other = 'AAAAAAAAQACAAAAAAAAAAA'
  lifecycle.onImage(registeredAs(other, 9))
  await lifecycle.register()
  lifecycle.onImage(registeredAs(other, 9))
  lifecycle.onImage(registeredAs(incarnationId, 11))
  assert.deepEqual(reasons, [])
  lifecycle.onImage(registeredAs(other, 12))
  lifecycle.close()
  assert.match(reasons.join(), /^another process has registered as broker 1 \(it is at elsewhere:9092\)/)
})
