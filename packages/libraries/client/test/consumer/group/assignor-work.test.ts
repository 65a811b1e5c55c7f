// Runs alone, because it counts steps. An assignment costs as much as the subscriptions and the partitions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countSteps } from '@odradek/testkit/count-steps'
import { resolveAssignors } from '../../../src/consumer/group/assignors/index.ts'

const range = (count: number) => Array.from({ length: count }, (_, index) => index)

function assign(name: string, shape: { members: number; topics: number; partitions: number; isMixed?: boolean }) {
  const names = range(shape.topics).map((index) => `t${index}`)
  const partitions = new Map(
    names.map((topic) => [topic, range(shape.partitions).map((partition) => ({ topic, partition, racks: [] }))])
  )
  const members = new Map(
    range(shape.members).map((index) => {
      const topics = shape.isMixed && index === 0 ? names.slice(1) : names
      // One member owns everything, so that most partitions move.
      const ownedPartitions = index === 1 ? [...partitions.values()].flat() : []
      return [`m${index}`, { memberId: `m${index}`, topics, ownedPartitions, generationId: 1, userData: null }]
    })
  )
  return countSteps(() => resolveAssignors([name])[0].assign({ partitions, members }))
}

for (const name of ['sticky', 'cooperative-sticky']) {
  for (const isMixed of [false, true]) {
    test(`${name} costs in proportion to the topics of ${isMixed ? 'different' : 'equal'} subscriptions`, async () => {
      const small = await assign(name, { members: 8, topics: 40, partitions: 2, isMixed })
      const large = await assign(name, { members: 8, topics: 400, partitions: 2, isMixed })
      assert.ok(large <= small * 12, `${small} and ${large} steps`)
    })
  }
}

test('range does not visit all partitions for each member', async () => {
  const small = await assign('range', { members: 20, topics: 2, partitions: 40 })
  const large = await assign('range', { members: 200, topics: 2, partitions: 400 })
  assert.ok(large <= small * 12, `${small} and ${large} steps`)
})
