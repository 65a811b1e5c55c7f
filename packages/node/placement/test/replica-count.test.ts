import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planReplicaCount } from '../src/replica-count.ts'

test('a lower number of replicas keeps those that are in sync', () => {
  const replicas = [1, 2, 3]
  const brokers = replicas.map((id) => ({ id }))
  for (const isr of [[1], [2], [3], [1, 2], [1, 3], [2, 3]]) {
    const partitions = [{ topic: 't', partition: 0, replicas, isr, bytes: 1 }]
    assert.deepEqual(planReplicaCount({ partitions, brokers, topics: new Set(['t']), count: isr.length })[0].to, isr)
  }
})
