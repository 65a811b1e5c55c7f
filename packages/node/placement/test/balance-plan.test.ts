import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { runAtOnce, runInSlices } from '@odradek/world'
import { type BalancedBroker, type BalancedPartition, planBalance, planDisks, planSteps } from '../src/index.ts'

const brokers = (...ids: number[]): BalancedBroker[] => ids.map((id) => ({ id }))
const countsOf = (
  partitions: readonly { replicas: readonly number[] }[],
  ids: readonly number[],
  of: (replicas: readonly number[]) => readonly number[]
) => ids.map((id) => partitions.filter(({ replicas }) => of(replicas).includes(id)).length)

function after(partitions: readonly BalancedPartition[], staying: readonly BalancedBroker[]): BalancedPartition[] {
  const moves = new Map(planBalance(partitions, staying).map((move) => [`${move.topic}-${move.partition}`, move.to]))
  return partitions.map((one) => ({ ...one, replicas: moves.get(`${one.topic}-${one.partition}`) ?? one.replicas }))
}

test('a new broker gets its share, with the fewest possible moves', () => {
  const partitions = Array.from({ length: 12 }, (_, partition) => ({
    topic: 'a',
    partition,
    bytes: partition,
    replicas: [1, 2, 3].map((_id, index) => ((partition + index) % 3) + 1)
  }))
  const moves = planBalance(partitions, brokers(1, 2, 3, 4))
  assert.equal(moves.filter(({ to }) => to.includes(4)).length, 9)
  assert.equal(
    moves.reduce((sum, { from, to }) => sum + to.filter((id) => !from.includes(id)).length, 0),
    9
  )
  const balanced = after(partitions, brokers(1, 2, 3, 4))
  assert.deepEqual(
    countsOf(balanced, [1, 2, 3, 4], (replicas) => replicas),
    [9, 9, 9, 9]
  )
  assert.deepEqual(
    countsOf(balanced, [1, 2, 3, 4], ([leader]) => [leader]),
    [3, 3, 3, 3]
  )
  assert.deepEqual(planBalance(balanced, brokers(1, 2, 3, 4)), [], 'a balanced cluster stays unchanged')
})

test('a broker that leaves keeps nothing in the end, or the plan explains why it cannot leave', () => {
  const partitions = [0, 1, 2].map((partition) => ({ topic: 'a', partition, bytes: 1, replicas: [1, 2] }))
  assert.deepEqual(
    countsOf(after(partitions, brokers(2, 3)), [1, 2, 3], (replicas) => replicas),
    [0, 3, 3]
  )
  assert.throws(() => planBalance(partitions, brokers(2)), {
    code: 'USAGE',
    message: /a-0 has 2 replicas, and only 1 of the brokers would stay: start another/
  })
})

test('random clusters: brokers differ by few replicas, no partition loses a rack or has two replicas on a broker', () => {
  for (let seed = 1; seed <= 60; seed++) {
    const random = createPrng(seed)
    const racks = 1 + random.below(3)
    const all = Array.from({ length: 3 + random.below(5) }, (_, id) => ({ id, rack: `r${id % racks}` }))
    const partitions = Array.from({ length: 5 + random.below(60) }, (_, partition) => {
      const ids = random.shuffle(all.map(({ id }) => id))
      return {
        topic: `t${random.below(4)}`,
        partition,
        bytes: random.below(1000),
        replicas: ids.slice(0, 1 + random.below(3))
      }
    })
    const rackOf = (id: number): string | undefined => all[id].rack
    const balanced = after(partitions, all)
    balanced.forEach(({ replicas }, index) => {
      const before = partitions[index].replicas
      assert.equal(new Set(replicas).size, before.length, `seed ${seed}`)
      assert.ok(new Set(replicas.map(rackOf)).size >= new Set(before.map(rackOf)).size, `seed ${seed}`)
    })
    if (racks > 1) continue
    const counts = countsOf(
      balanced,
      all.map(({ id }) => id),
      (replicas) => replicas
    )
    assert.ok(Math.max(...counts) - Math.min(...counts) <= 1, `seed ${seed}: ${counts}`)
  }
})

const MB = 1_000_000
const single = (sizes: number[][]) =>
  sizes.flatMap((own, id) =>
    own.map((size, partition) => ({ topic: `t${id}`, partition, bytes: size * MB, replicas: [id] }))
  )
const megabytesOn = (partitions: readonly BalancedPartition[], id: number) =>
  partitions.reduce((sum, { replicas, bytes }) => sum + (replicas.includes(id) ? bytes / MB : 0), 0)

test('brokers and disks with 45, 7, 5 and 7 MB are not balanced, although they have as many replicas', () => {
  const partitions = single([
    [15, 10, 10, 10],
    [7, 0, 0, 0],
    [5, 0, 0, 0],
    [7, 0, 0, 0]
  ])
  const ids = [0, 1, 2, 3]
  for (const id of ids) assert.ok(Math.abs(megabytesOn(after(partitions, brokers(...ids)), id) - 16) <= 1)
  const disks = ids.map((id) => ({ id: `/${id}`, totalBytes: 1000 * MB, freeBytes: 900 * MB }))
  const logs = partitions.map((one) => ({ ...one, disk: `/${one.replicas[0]}` }))
  const copies = runAtOnce(planDisks(logs, disks)).filter(({ bytes }) => bytes > 0)
  assert.equal(copies.filter(({ from }) => from === '/0').length, 3)
})

test('unequal traffic changes leaders where that suffices, and moves replicas otherwise', () => {
  const read = [
    [1, 2],
    [1, 2],
    [2, 1],
    [2, 1]
  ].map((replicas, partition) => ({ topic: 'a', partition, replicas, bytes: MB, readRate: partition < 2 ? 9 * MB : 0 }))
  assert.deepEqual(
    planBalance(read, brokers(1, 2)).map(({ reason, bytes }) => `${reason} ${bytes}`),
    ['traffic 0', 'leaders 0']
  )
  const written = single([Array(8).fill(50), Array(8).fill(50)]).map((one, at) => ({
    ...one,
    writeRate: at < 4 ? MB : 0
  }))
  const balanced = after(written, brokers(0, 1))
  assert.deepEqual(
    countsOf(balanced.slice(0, 4), [0, 1], (replicas) => replicas),
    [2, 2]
  )
  assert.equal(megabytesOn(balanced, 0), 400)
})

test('a full broker is relieved by the emptiest one, and a replica that fits nowhere stays', () => {
  const GB = 1e9
  const staying = [5, 60, 70].map((free, at) => ({
    id: at + 1,
    disks: [{ id: 'data', totalBytes: 100 * GB, freeBytes: free * GB }]
  }))
  const partitions = [75, 20].map((size, partition) => ({ topic: 'a', partition, bytes: size * GB, replicas: [1] }))
  assert.deepEqual(
    after(partitions, staying).map(({ replicas }) => replicas),
    [[1], [3]]
  )
  assert.throws(() => planBalance(partitions, staying.slice(1)), /No remaining broker has room .* of a-0/)
})

test('no plan moves a pinned partition, or exceeds the slots, the room or the closure of a broker', () => {
  const reasons = new Set<string>()
  for (let seed = 0; seed < 150; seed++) {
    const random = createPrng(seed)
    // The second broker is another core of the first.
    const ids = [1, 1_001_002, 2, 3, 4]
    const all = ids.map((id) => ({
      id,
      isClosed: random.below(4) === 0,
      slots: random.below(3),
      disks: [{ id: 'd', totalBytes: 100e9, freeBytes: random.below(3) === 0 ? 5e9 : 90e9 }]
    }))
    const partitions = Array.from({ length: 8 }, (_, partition) => ({
      topic: 't',
      partition,
      bytes: 4e9,
      isPinned: random.below(3) === 0,
      replicas: random.shuffle(ids.slice(0, 3)).slice(1)
    }))
    const { moves } = runAtOnce(planSteps(partitions, all, { balances: true }))
    for (const { id, isClosed, slots, disks } of all) {
      const copies = moves.filter(({ from, to }) => to.includes(id) && !from.includes(id))
      assert.ok(copies.length <= (isClosed || disks[0].freeBytes < 9e9 ? 0 : slots), `seed ${seed}: copies to ${id}`)
      const elections = moves.filter(({ from, to, bytes }) => bytes === 0 && [from[0], to[0]].includes(id))
      assert.ok(!isClosed || elections.length === 0, `seed ${seed}: leaders on ${id}`)
    }
    for (const { partition, to, reason } of moves) {
      assert.equal(partitions[partition].isPinned, false, `seed ${seed}`)
      assert.equal(new Set(to).size, 2, `seed ${seed}`)
      reasons.add(reason)
    }
  }
  for (const reason of ['machine', 'space', 'bytes', 'leaders']) assert.ok(reasons.has(reason), reason)
})

test('a plan waits for its pauses, and ends with one that fails', async () => {
  await assert.rejects(
    runInSlices(planSteps([], brokers(1), { balances: true }), () => Promise.reject(new Error('planned'))),
    /planned/
  )
})

test('racks that cannot be evened out cost the same for each partition, however many brokers they have', () => {
  const [small, large] = [6, 30].map((rackSize) => {
    // The first rack lacks a broker, so its brokers stay above the mean, and those of the others below it.
    const all = Array.from({ length: 3 * rackSize }, (_, id) => ({ id, rack: `r${id % 3}` })).slice(1)
    let reads = 0
    const partitions = Array.from({ length: 100 * rackSize + rackSize / 2 }, (_, partition) => ({
      topic: 'a',
      partition,
      replicas: [0, 1, 2].map((rack) => 3 * (partition % rackSize) + rack),
      get bytes() {
        reads++
        return 1e8
      }
    }))
    assert.ok(planBalance(partitions, all).every(({ to }) => !to.includes(0)))
    return reads / partitions.length
  })
  assert.ok(large <= 1.5 * small, `${small} and ${large} reads for each partition`)
})
