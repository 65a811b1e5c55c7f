import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { coreBrokerId, type Move, machineId, placeReplicas, planBalance, planDrain } from '../src/index.ts'

const range = (length: number): number[] => Array.from({ length }, (_, index) => index)

function randomCluster(seed: number) {
  const prng = createPrng(seed)
  const randomBelow = (bound: number): number => prng.below(bound)
  const rackCount = randomBelow(4)
  const brokers = range(1 + randomBelow(5)).flatMap((nodeId) => {
    const rack = rackCount === 0 ? '' : `rack ${randomBelow(rackCount)}`
    return range(1 + randomBelow(4)).map((index) => ({ id: coreBrokerId({ nodeId, core: index + 1 }), nodeId, rack }))
  })
  const ids = brokers.map(({ id }) => id)
  const count = (key: 'id' | 'nodeId' | 'rack', among: readonly number[] = ids): number =>
    new Set(brokers.filter(({ id }) => among.includes(id)).map((broker) => broker[key])).size
  const replicationFactor = 1 + randomBelow(Math.min(4, brokers.length))
  const assertSpread = (key: Parameters<typeof count>[0], replicas: readonly number[]): void =>
    assert.equal(count(key, replicas), Math.min(replicationFactor, count(key)), `seed ${seed}: ${key} of ${replicas}`)
  return { brokers, ids, count, assertSpread, replicationFactor, randomBelow }
}

test('the id of a broker names its machine, and other ids are machines of their own', () => {
  assert.equal(coreBrokerId({ nodeId: 3, core: 2 }), 1003002)
  assert.deepEqual([3, 1003002, 1000128, 9999002].map(machineId), [3, 3, 0, 8999])
  for (const id of [1002, 1003001, 1003129, 10001023]) assert.equal(machineId(id), id)
})

test('new partitions are on as many machines and racks as possible, and the cores of a machine lead in turn', () => {
  for (const seed of range(200)) {
    const cluster = randomCluster(seed)
    const brokers = cluster.brokers.map((one, index) => ({ ...one, fenced: index > 0 && cluster.randomBelow(5) === 0 }))
    const placed = placeReplicas({ ...cluster, brokers, partitions: 20 })
    assert.ok('replicas' in placed)
    for (const replicas of placed.replicas)
      for (const key of ['id', 'nodeId', 'rack'] as const) cluster.assertSpread(key, replicas)
    const led = (id: number): number => placed.replicas.filter(([leader]) => leader === id).length
    for (const { id, nodeId, fenced } of brokers)
      if (fenced) assert.equal(led(id), 0)
      else
        for (const other of brokers) assert.ok(other.nodeId !== nodeId || led(other.id) <= led(id) + 1, `seed ${seed}`)
  }
})

test('balancing parts the replicas of a machine, and a core that leaves hands its own to the same machine', () => {
  for (const seed of range(150)) {
    const { brokers, ids, count, assertSpread, replicationFactor, randomBelow } = randomCluster(seed)
    const before = range(12).map((partition) => {
      const free = [...ids]
      const replicas: readonly number[] = range(replicationFactor).flatMap(() =>
        free.splice(randomBelow(free.length), 1)
      )
      return { topic: 't', partition, bytes: 0, replicas }
    })
    const apply = (partitions: typeof before, moves: Move[]) =>
      partitions.map((one) => ({
        ...one,
        replicas: moves.find((move) => move.partition === one.partition)?.to ?? one.replicas
      }))
    const balanced = apply(before, planBalance(before, brokers))
    for (const { partition, replicas } of balanced) {
      for (const key of ['id', 'nodeId'] as const) assertSpread(key, replicas)
      assert.ok(count('rack', replicas) >= count('rack', before[partition].replicas), `seed ${seed}`)
    }
    if (replicationFactor > count('nodeId')) continue
    const staying = brokers.filter(({ id, nodeId }) => id === nodeId)
    const leaving = ids.filter((id) => id !== machineId(id))
    for (const { partition, replicas } of apply(balanced, planDrain(balanced, staying, leaving)))
      assert.deepEqual(replicas, balanced[partition].replicas.map(machineId))
  }
})
