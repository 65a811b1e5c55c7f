import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { placeReplicas, type UsableBroker } from '../src/new-replicas.ts'

function place(brokers: readonly UsableBroker[], partitions: number, replicationFactor: number, seed = 1): number[][] {
  const prng = createPrng(seed)
  const placement = placeReplicas({ partitions, replicationFactor, brokers, randomBelow: (bound) => prng.below(bound) })
  if ('problem' in placement) throw new Error(placement.problem)
  return placement.replicas
}

const broker = (id: number, rack: string | null = null, fenced = false): UsableBroker => ({ id, rack, fenced })

test('every partition has its replicas on different brokers, and brokers differ by one leader at most', () => {
  for (let seed = 0; seed < 50; seed++) {
    const brokers = Array.from({ length: 3 + (seed % 5) }, (_, id) => broker(id))
    const placed = place(brokers, 40, 3, seed)
    for (const replicas of placed) assert.equal(new Set(replicas).size, 3)
    const leaders = Map.groupBy(placed, ([leader]) => leader)
    const counts = brokers.map(({ id }) => leaders.get(id)?.length ?? 0)
    assert.ok(Math.max(...counts) - Math.min(...counts) <= 1, String(counts))
  }
})

test('replicas spread over racks before they share one', () => {
  const racks = ['a', 'a', 'a', 'b', 'b', 'b', 'c', 'c', 'c']
  const brokers = racks.map((rack, id) => broker(id, rack))
  for (let seed = 0; seed < 20; seed++) {
    for (const replicas of place(brokers, 9, 3, seed)) assert.equal(new Set(replicas.map((id) => racks[id])).size, 3)
    for (const replicas of place(brokers, 9, 5, seed)) {
      const perRack = [...Map.groupBy(replicas, (id) => racks[id]).values()].map((ids) => ids.length)
      assert.deepEqual(perRack.sort(), [1, 2, 2])
    }
  }
})

test('fenced brokers come last and never lead', () => {
  const brokers = [broker(0), broker(1), broker(2, null, true)]
  for (let seed = 0; seed < 20; seed++) {
    for (const replicas of place(brokers, 6, 2, seed)) assert.ok(!replicas.includes(2))
    for (const replicas of place(brokers, 6, 3, seed)) assert.equal(replicas[2], 2)
  }
})

test('a rack with only fenced brokers gets no leader', () => {
  const brokers = [broker(0, 'a', true), broker(1, 'b'), broker(2, 'c')]
  for (let seed = 0; seed < 20; seed++) for (const [leader] of place(brokers, 6, 3, seed)) assert.notEqual(leader, 0)
})

test('one broker can hold all partitions with one replica', () => {
  assert.deepEqual(place([broker(7)], 3, 1), [[7], [7], [7]])
})

test('an impossible placement gives its reason', () => {
  assert.throws(() => place([broker(0)], 1, 0), {
    message: 'Invalid replication factor 0: the replication factor must be positive.'
  })
  assert.throws(() => place([broker(0, null, true)], 1, 1), {
    message: 'All brokers are currently fenced, or have all their log directories cordoned.'
  })
  assert.throws(() => place([broker(0)], 1, 2), {
    message:
      'The target replication factor of 2 cannot be reached because only 1 broker(s) are registered or some brokers have all their log directories cordoned.'
  })
})

test('a rack with only fenced brokers gets a replica before another gets two', () => {
  const brokers = [...'aabbcc'].map((rack, id) => broker(id, rack, rack === 'a'))
  for (const replicas of place(brokers, 24, 3))
    assert.deepEqual(replicas.map((id) => brokers[id].rack).sort(), [...'abc'])
})

test('the partitions of a failed leader go to all other brokers', () => {
  const placed = place(
    [0, 1, 2, 3].map((id) => broker(id)),
    200,
    2
  )
  assert.equal(new Set(placed.map(String)).size, 12)
})
