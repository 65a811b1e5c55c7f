// Every planner is held against the best spread there is, which is found by trying all sets of brokers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { coreBrokerId, placeReplicas, planBalance, planDrain, planReplicaCount, Spread } from '../src/index.ts'

type Broker = { id: number; nodeId: number; rack: string; fenced: boolean }

function drawBrokers(random: Prng): Broker[] {
  return [1, 2, 3, 4, 5].slice(random.below(4)).flatMap((nodeId) => {
    const rack = random.pick(['a', 'b', 'c'])
    const cores = random.pick([[1], [1], [1, 2]])
    return cores.map((core) => ({ id: coreBrokerId({ nodeId, core }), nodeId, rack, fenced: false }))
  })
}

function countSharingPairs(holders: Broker[]) {
  const pairs = holders.flatMap((a, index) => holders.slice(0, index).map((b) => [a, b]))
  return {
    machine: pairs.filter(([a, b]) => a.nodeId === b.nodeId).length,
    rack: pairs.filter(([a, b]) => a.rack === b.rack).length
  }
}

function subsets(brokers: Broker[], size: number): Broker[][] {
  if (size === 0) return [[]]
  return brokers.flatMap((first, index) => subsets(brokers.slice(index + 1), size - 1).map((rest) => [first, ...rest]))
}

function assertBestSpread(brokers: Broker[], replicas: readonly number[], message: string): void {
  const [best] = subsets(brokers, replicas.length)
    .map(countSharingPairs)
    .sort((a, b) => a.machine - b.machine || a.rack - b.rack)

  assert.deepEqual(countSharingPairs(brokers.filter(({ id }) => replicas.includes(id))), best, message)
  assert.equal(new Spread(brokers).findNeedlessSharing(replicas, brokers), undefined, message)
}

const toPartitions = (lists: number[][]) =>
  lists.map((replicas, partition) => ({ topic: 't', partition, replicas, isr: replicas, bytes: 0 }))

test('creation, removal, more replicas and balance all end with the best spread', () => {
  for (let seed = 1; seed <= 150; seed++) {
    const random = createPrng(seed)
    const brokers = drawBrokers(random)
    const factor = 1 + random.below(Math.min(5, brokers.length - 1))
    const randomBelow = (bound: number) => random.below(bound)

    const created = placeReplicas({ brokers, partitions: 3, replicationFactor: factor, randomBelow })
    assert.ok('replicas' in created)
    const partitions = toPartitions(created.replicas)
    for (const { replicas } of partitions) assertBestSpread(brokers, replicas, `creation, seed ${seed}`)

    const [leaving, ...staying] = brokers
    for (const { to } of planDrain(partitions, staying, [leaving.id])) {
      assertBestSpread(staying, to, `removal, seed ${seed}`)
    }

    for (const { to } of planReplicaCount({ partitions, topics: new Set(['t']), count: factor + 1, brokers })) {
      assertBestSpread(brokers, to, `more replicas, seed ${seed}`)
    }

    const byHand = toPartitions(partitions.map(() => random.shuffle(brokers.map(({ id }) => id)).slice(0, factor)))
    const moves = planBalance(byHand, brokers)
    for (const { partition, replicas } of byHand) {
      const target = moves.find((move) => move.partition === partition)?.to ?? replicas
      assertBestSpread(brokers, target, `balance, seed ${seed}`)
    }
  }
})

test('the first brokers to be given a rack attract no replicas', () => {
  const brokers = [{ id: 1, rack: 'a' }, { id: 2, rack: 'b' }, { id: 3 }, { id: 4 }]
  assert.equal(new Spread(brokers).findNeedlessSharing([3, 4], brokers), undefined)
})

test('three replicas in two racks are judged without a look at each broker', () => {
  function countReads(size: number): number {
    let reads = 0
    const brokers = Array.from({ length: size }, (_, id) => ({ id, rack: `rack-${id % 2}` }))
    const candidates = new Proxy(brokers, {
      get(target, key) {
        reads++
        return Reflect.get(target, key)
      }
    })
    assert.equal(new Spread(brokers).findNeedlessSharing([0, 1, 2], candidates), undefined)
    assert.equal(new Spread(brokers).findNeedlessSharing([0, 2, 4], brokers), 'rack')
    return reads
  }
  assert.equal(countReads(100), countReads(10))
})
