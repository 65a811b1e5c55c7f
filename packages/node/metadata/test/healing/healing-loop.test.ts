import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { HealingLoop } from '../../src/controller/healing/healing-loop.ts'

test('a round that fails is logged, and the next one follows', async () => {
  const world = new VirtualWorld()
  const loop = new HealingLoop(partial(world), { state: () => assert.fail(), propose() {} })
  await world.advance(4_000)
  loop.stop()
  assert.equal(world.errors.length, 2)
  assert.equal(world.pendingTimers, 0)
})
