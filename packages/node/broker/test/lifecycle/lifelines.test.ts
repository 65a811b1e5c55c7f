import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeBrokerProcess } from '@odradek/metadata'
import { partial } from '@odradek/testkit/partial'
import { Lifelines } from '../../src/lifecycle/lifelines.ts'
import { PeerNetwork } from '../support/peer-network.ts'
import { fail, never, VirtualNode } from '../support/virtual-node.ts'

const HEARTBEAT_MS = 2000

/** Broker 1 among three voters, of which only voter 2 is another node with an address. */
async function start() {
  const { world, config } = new VirtualNode({ 'broker.heartbeat.interval.ms': String(HEARTBEAT_MS) })
  const network = new PeerNetwork(world)
  const state = { brokerEpoch: 5, respond: async (): Promise<unknown> => undefined }
  const introductions: string[] = []
  network.onApiVersions = (request, voter) => {
    const process = decodeBrokerProcess(request)
    if (process === undefined) return
    introductions.push(
      `${voter}: broker ${process.brokerId} in epoch ${process.brokerEpoch} at ${process.host}:${process.port}`
    )
    return state.respond()
  }

  const voters = [1, 2, 3].map((id) => ({
    id,
    endpoints: id === 3 ? [] : [{ name: 'CONTROLLER', host: `voter-${id}`, port: 9093 }]
  }))
  const lifelines = new Lifelines({
    world,
    config,
    metadata: { membership: partial({ voters }) },
    security: undefined,
    listener: { host: '0.0.0.0', port: 9092 },
    brokerEpoch: () => state.brokerEpoch
  })

  /** Returns the introductions within this time. */
  const pass = async (ms: number): Promise<string[]> => {
    lifelines.onImage()
    await world.settle()
    await world.advance(ms)
    await world.settle()
    return introductions.splice(0)
  }
  assert.deepEqual(await pass(0), [introduction(5)])
  return { world, network, state, voters, lifelines, pass }
}

const introduction = (epoch: number, voter = 'voter-2') => `${voter}: broker 1 in epoch ${epoch} at own:9092`

test('a broker introduces itself to each other voter every 30 seconds, and at once in a new epoch', async () => {
  const { state, pass } = await start()
  assert.deepEqual(await pass(28_000), [])
  assert.deepEqual(await pass(HEARTBEAT_MS), [introduction(5)])

  state.brokerEpoch = 6
  assert.deepEqual(await pass(0), [introduction(6)])
})

test('a lost connection and a failed introduction are made good, and one that hangs is not doubled', async () => {
  const { network, state, pass } = await start()
  state.respond = fail
  for (const socket of network.sockets) socket.destroy()
  assert.deepEqual(await pass(HEARTBEAT_MS), [introduction(5)], 'after the lost connection')

  state.respond = never
  assert.deepEqual(await pass(10 * HEARTBEAT_MS), [introduction(5)], 'once after the failure')
})

test('a lifeline follows a voter that moves, and a close leaves no connection and no timer', async () => {
  const { world, network, state, voters, lifelines, pass } = await start()
  voters[1].endpoints[0].host = 'moved'
  assert.deepEqual(await pass(HEARTBEAT_MS), [introduction(5, 'moved')])
  assert.equal(network.sockets.size, 1, 'the old connection is closed')

  lifelines.close()
  state.brokerEpoch = 6
  assert.deepEqual(await pass(0), [])
  assert.equal(network.sockets.size, 0)
  assert.equal(world.pendingTimers, 0)
})
