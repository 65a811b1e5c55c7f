import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  ApiVersionsRequest,
  ApiVersionsResponse,
  apiKeys,
  decodeRequestHeader,
  encodeResponseFrame,
  MetadataRequest,
  MetadataResponse
} from '@odradek/protocol'
import type { Socket } from '@odradek/world'
import { createSimulation, type Simulation } from '@odradek/world/sim'
import { FrameReader } from '../src/frame-reader.ts'
import { PeerConnection } from '../src/peer-connection.ts'

/** A node whose Metadata response has `name` as the cluster id. */
async function serve(sim: Simulation, name: string, life: string): Promise<void> {
  const respond = (socket: Socket, frame: Buffer): void => {
    const { apiKey, apiVersion, correlationId } = decodeRequestHeader(frame)
    const versions = [...apiKeys.values()].map(({ key, min, max }) => ({
      apiKey: key,
      minVersion: min,
      maxVersion: max
    }))
    if (apiKey === ApiVersionsRequest.apiKey)
      socket.write(encodeResponseFrame(ApiVersionsResponse, { correlationId, apiVersion }, { apiKeys: versions }))
    else socket.write(encodeResponseFrame(MetadataResponse, { correlationId, apiVersion }, { clusterId: life }))
  }
  await sim.complete(
    sim.node(name).world.network.listen({ host: '', port: 9093 }, (socket) => {
      const reader = new FrameReader(() => 1_000_000)
      socket.setHandlers({
        onData: (chunk) => {
          reader.push(chunk)
          for (let frame = reader.next(); frame !== undefined; frame = reader.next()) respond(socket, frame)
        },
        onDrain: () => undefined,
        onEnd: () => socket.end(),
        onClose: () => undefined
      })
    })
  )
}

const asked = (peer: PeerConnection) =>
  peer.request(MetadataRequest, MetadataResponse, { topics: [] }).then(({ clusterId }) => clusterId)

test('a connection to a peer is opened by its first request, and again by the first one after the peer was down', async () => {
  const sim = createSimulation({ seed: 11 })
  const { world } = sim.node('asking')
  const peer = new PeerConnection({ world, host: 'answering', port: 9093, clientId: 'raft-client-1' })
  await assert.rejects(sim.complete(asked(peer)), { code: 'CONNECTION_FAILED', retriable: true })
  await serve(sim, 'answering', 'first')
  assert.equal(peer.isConnected, false)
  assert.deepEqual(await sim.complete(Promise.all([asked(peer), asked(peer)])), ['first', 'first'])
  assert.equal(peer.isConnected, true)
  sim.node('answering').kill()
  await sim.run({ until: () => !peer.isConnected, maxVirtualMs: 60_000 })
  sim.node('answering').restart()
  await serve(sim, 'answering', 'second')
  assert.equal(await sim.complete(asked(peer)), 'second')
})

test('attempts to reach an absent peer back off up to a second', async () => {
  const sim = createSimulation({ seed: 12 })
  const { world } = sim.node('asking')
  sim.node('absent')
  const peer = new PeerConnection({ world, host: 'absent', port: 9093, clientId: 'test' })
  let attempts = 0
  for (const start = world.clock.monotonicMs(); world.clock.monotonicMs() - start < 10_000; attempts++)
    await assert.rejects(sim.complete(asked(peer)), { retriable: true })
  assert.ok(attempts >= 10 && attempts <= 25, `${attempts} attempts in 10 s`)
})

test('a closed peer connection refuses requests at once', async () => {
  const sim = createSimulation({ seed: 13 })
  const peer = new PeerConnection({ world: sim.node('asking').world, host: 'answering', port: 9093, clientId: 'test' })
  peer.close()
  await assert.rejects(sim.complete(asked(peer)), { code: 'CONNECTION_CLOSED' })
})
