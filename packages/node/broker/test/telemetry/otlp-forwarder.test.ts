import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { partial, type Some } from '@odradek/testkit/partial'
import type { HttpRequest, World } from '@odradek/world'
import { OtlpForwarder } from '../../src/telemetry/otlp-forwarder.ts'
import { createWorld } from '../support/virtual-node.ts'

const NO_CONNECTION = 0

/** Forwards `pushes` to a collector that answers with `statuses`, and then with 503. */
async function forward(pushes: readonly string[], statuses: number[]) {
  const [bodies, warnings]: string[][] = [[], []]
  const due: (() => void)[] = []
  const request = async ({ body }: HttpRequest) => {
    bodies.push(String(body))
    const status = statuses.shift() ?? 503
    if (status === NO_CONNECTION) throw new Error('refused')
    return { status }
  }
  const world = {
    network: { request },
    timers: { schedule: (_: number, run: () => void) => due.push(run) },
    logger: { log: (...line: string[]) => warnings.push(line[2]) }
  } satisfies Some<World>
  const forwarder = new OtlpForwarder(partial<World>(world), 'http://user:secret@127.0.0.1:4318/v1/metrics')
  for (const push of pushes) forwarder.add(Buffer.from(push))
  for (const run of due) {
    run()
    await setImmediate()
  }
  return { bodies, warnings }
}

const dropped = (reason: string) => [`Metrics of clients for 127.0.0.1:4318 are dropped: ${reason}`]

test('pushes are joined, and sent again after a temporary failure', async () => {
  assert.deepEqual(await forward(['a', 'b'], [503, NO_CONNECTION, 200]), { bodies: ['ab', 'ab', 'ab'], warnings: [] })
})

test('pushes are dropped after a refusal, after five attempts, and beyond the limit', async () => {
  assert.deepEqual(await forward(['a'], [400]), { bodies: ['a'], warnings: dropped('status 400') })
  assert.deepEqual(await forward(['a'], []), { bodies: [...'aaaaa'], warnings: dropped('status 503') })
  assert.deepEqual(await forward(['a', 'x'.repeat(4 << 20)], [200]), {
    bodies: ['a'],
    warnings: dropped('too many are waiting')
  })
})

test('pushes that arrive during a request follow it, and a stop ends the retries', async () => {
  for (const isAnswered of [false, true]) {
    const responses: ((response: object) => void)[] = []
    const world = createWorld()
    Object.assign(world, { network: { request: () => new Promise((resolve) => responses.push(resolve)) } })
    const forwarder = new OtlpForwarder(world, 'http://127.0.0.1:4318')
    for (const _ of [1, 2]) {
      forwarder.add(Buffer.alloc(3 << 20))
      await world.advance(1000)
    }
    responses[0]({ status: 400 })
    await world.advance(1000)
    responses[1]({ status: 503 })
    if (isAnswered) await world.settle()
    forwarder.close()
    await world.settle()
    assert.equal(world.pendingTimers, 0)
  }
})

test("each of OTLP's retriable statuses is retried, and no other", async () => {
  assert.deepEqual(await forward(['a'], [429, 502, 504, 500]), { bodies: [...'aaaa'], warnings: dropped('status 500') })
})

test('each outage is logged once, and nothing is sent after a stop', async () => {
  const world = createWorld()
  const statuses = [400, 400, 200, 400]
  Object.assign(world, { network: { request: async () => ({ status: statuses.shift() }) } })
  const forwarder = new OtlpForwarder(world, 'http://127.0.0.1:4318')
  for (const warnings of [1, 1, 1, 2]) {
    forwarder.add(Buffer.of(1))
    await world.advance(1000)
    assert.equal(world.lines.length, warnings)
  }
  forwarder.close()
  forwarder.add(Buffer.of(1))
  assert.equal(world.pendingTimers, 0)
})
