// Requests that wait for their turn in a worker, or go on to another worker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import type { HttpRequest } from '@odradek/world'
import { REBALANCING, RequestQueue } from '../../src/distributed/request-queue.ts'
import { ForwardRequestError } from '../../src/herder/herder.ts'
import { forward } from '../../src/rest/forward.ts'

test('a request that has timed out or was refused at the stop never runs', async () => {
  const world = new VirtualWorld()
  const requests = new RequestQueue(world, () => {})
  requests.stage = REBALANCING
  await Promise.all([assert.rejects(requests.run(assert.fail), { status: 409 }), world.advance(120_000)])
  assert.ok(requests.isEmpty)
  const waiting = requests.run(assert.fail)
  requests.close()
  await assert.rejects(waiting, { status: 503 })
  await assert.rejects(requests.run(assert.fail), { status: 503 })
  assert.ok(requests.isEmpty)
})

test('the timeout of a request leaves later ones, which run in order, even after a failed one', async () => {
  const world = new VirtualWorld()
  const requests = new RequestQueue(world, () => {})
  const first = assert.rejects(requests.run(assert.fail), { status: 500 })
  await world.advance(60_000)
  const begun: string[] = []
  const later = Promise.allSettled(Array.from('ab', (name) => requests.run(() => assert.equal(begun.push(name), 2))))
  await Promise.all([first, world.advance(45_000)])
  while (!requests.isEmpty) await requests.runNext()
  assert.deepEqual(begun, ['a', 'b'])
  assert.deepEqual(
    (await later).map(({ status }) => status),
    ['rejected', 'fulfilled']
  )
})

test('a request is forwarded at most twice, with its login and no other header', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const leader = 'http://leader:8083'
    const received: HttpRequest[] = []
    sim.node('leader').host.onRequest = (request) => {
      received.push(request)
      return { status: 404, headers: {}, body: Buffer.alloc(0) }
    }
    const request = { method: 'PUT', body: '', contentType: undefined, headers: { authorization: 'a', cookie: 'c' } }
    const send = (url: string, to?: string) =>
      sim.complete(forward(sim.node('follower'), { ...request, url }, new ForwardRequestError('', to)))

    for (const url of ['/c', '/c?forward=true']) assert.equal((await send(url, leader)).status, 404)
    assert.deepEqual(
      received.map(({ url }) => url),
      [`${leader}/c?forward=true`, `${leader}/c?forward=false`]
    )
    assert.deepEqual(Object.keys(received[0].headers ?? {}), ['accept', 'authorization'])

    await assert.rejects(send('/c?forward=false', leader), { status: 409 })
    await assert.rejects(send('/c'), { status: 409 })
  })
})
