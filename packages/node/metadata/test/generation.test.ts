import assert from 'node:assert/strict'
import { test } from 'node:test'
import { firstEpoch, GENERATION_MAX, GENERATIONS_PER_ROUND, ownGeneration } from '../src/recovery/generation.ts'

const series = (length: number, step: number): number[] => Array.from({ length }, (_, index) => 1 + index * step)

test('no two nodes of a cluster choose the same generation, and all choose one within a round', () => {
  for (const nodeIds of [series(3, 11), series(3, 101), series(101, 1), series(101, 1010), [1, 100, 102, 1001, 3000]]) {
    for (const lowest of [1, 57]) {
      const generations = nodeIds.map((nodeId) => ownGeneration({ nodeId, nodeIds, lowest }))

      assert.equal(new Set(generations).size, nodeIds.length, `the nodes ${nodeIds}`)
      assert.ok(Math.min(...generations) >= lowest)
      assert.ok(Math.max(...generations) < lowest + GENERATIONS_PER_ROUND)
    }
  }
})

test('a node keeps its generation whatever other nodes it knows', () => {
  assert.equal(ownGeneration({ nodeId: 14, nodeIds: [], lowest: 1 }), 14)
  assert.equal(ownGeneration({ nodeId: 14, nodeIds: [3, 25], lowest: 1 }), 14)
})

test('the epochs of the last generation are int32', () => {
  assert.ok(firstEpoch(GENERATION_MAX + 1) < 2 ** 31)
})
