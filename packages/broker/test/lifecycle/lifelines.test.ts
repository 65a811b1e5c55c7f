import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBrokerProcess } from '@odradek/metadata'
import type { ApiVersionsRequest } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { PeerConnection } from '@odradek/transport'
import { Lifelines } from '../../src/lifecycle/lifelines.ts'
import { fail, never, VirtualNode } from '../support/virtual-node.ts'

test('a broker introduces itself to each other voter again after a failure, a lost connection, a new epoch or 30 seconds', async (t) => {
  const { world, config } = new VirtualNode({ 'broker.heartbeat.interval.ms': '2000' })
  const state = { brokerEpoch: 5, isConnected: true, respond: async (): Promise<unknown> => undefined }
  const sent: unknown[] = []
  t.mock.method(
    PeerConnection.prototype,
    'request',
    (_request: unknown, _response: unknown, body: ApiVersionsRequest) => {
      sent.push(body.unknownTaggedFields)
      return state.respond()
    }
  )
  t.mock.method(PeerConnection.prototype, 'localAddress', async () => 'own')
  t.mock.getter(PeerConnection.prototype, 'isConnected', () => state.isConnected)
  const close = t.mock.method(PeerConnection.prototype, 'close')
  const voters = [1, 2, 3].map((id) => ({
    id,
    endpoints: id === 3 ? [] : [{ name: 'CONTROLLER', host: 'voter', port: id }]
  }))
  const lifelines = new Lifelines({
    world,
    config,
    metadata: { membership: partial({ voters }) },
    security: undefined,
    listener: { host: '0.0.0.0', port: 9092 },
    brokerEpoch: () => state.brokerEpoch
  })
  const step = async (change: Partial<typeof state>, ms: number, count: number) => {
    Object.assign(state, change)
    lifelines.onImage()
    await world.advance(ms)
    assert.deepEqual(
      sent.splice(0),
      Array(count).fill(encodeBrokerProcess({ brokerId: 1, brokerEpoch: state.brokerEpoch, host: 'own', port: 9092 }))
    )
  }
  await step({}, 28_000, 1)
  await step({}, 2000, 1)
  await step({ brokerEpoch: 6 }, 0, 1)
  await step({ isConnected: false, respond: fail }, 2000, 1)
  await step({ isConnected: true, respond: never }, 60_000, 1)
  voters[1].endpoints[0].host = 'moved'
  await step({}, 2000, 1)
  assert.equal(close.mock.callCount(), 1)
  lifelines.close()
  await step({ brokerEpoch: 7 }, 0, 0)
  assert.deepEqual([close.mock.callCount(), world.pendingTimers], [2, 0])
})
