import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { SLICE_OFFSETS } from '../../src/offsets/offset-store.ts'
import { GroupBench } from '../support/group-bench.ts'

const OFFSETS = 11_000

test('a group that gains a member between two slices of its deletion keeps its remaining offsets', async (t) => {
  const bench = await GroupBench.start()
  const offsets = Object.fromEntries(Array.from({ length: 1_000 }, (_, partition) => [partition, 1]))
  for (let topic = 0; topic < OFFSETS / 1_000; topic++)
    await bench
      .group()
      .commit(offsets, { topic: `t${topic}` })
      .value()

  // The second slice waits for its turn, as it does on a busy broker.
  const first = bench.coordinator
  const { scheduler } = bench.world
  const run = scheduler.run.bind(scheduler)
  const turn = Promise.withResolvers<void>()
  t.mock.method(scheduler, 'run', (lane: string, step: () => unknown) =>
    lane === 'offset deletion' && first.gauges().offsets < OFFSETS ? turn.promise.then(step) : run(lane, step)
  )
  const deletion = first.deleteGroups({ apiVersion: 2, clientId: '', clientHost: '' }, ['g'])
  await bench.advance(0)

  // Another coordinator admits a member, and then the first one leads the partition again.
  await bench.failOver()
  const { memberId, joined } = await bench.group().enter()
  await bench.advance(3_000)
  const { generationId } = await joined.expect({ errorCode: ErrorCode.NONE })
  await bench.group().sync(memberId, generationId).expect({ errorCode: ErrorCode.NONE })
  bench.coordinator.onResignation(0, ++bench.epoch)
  bench.coordinator = first
  await bench.elect()

  turn.resolve()
  await bench.advance(0)
  assert.deepEqual(await deletion, [{ groupId: 'g', errorCode: ErrorCode.NON_EMPTY_GROUP }])
  assert.equal(first.gauges().offsets, OFFSETS - SLICE_OFFSETS)
})
