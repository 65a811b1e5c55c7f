import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createCooperativeStickyAssignor } from '../../../src/consumer/group/assignors/sticky.ts'

test('a partition of a member that has missed a generation gets no second owner', async () => {
  const partitions = [0, 1, 2, 3, 4, 5].map((partition) => ({ topic: 'a', partition, racks: [] }))
  for (const lateTopics of [['a'], ['a', 'b']]) {
    const members = [
      { memberId: 'current', topics: ['a'], generationId: 5, ownedPartitions: partitions.slice(0, 2) },
      { memberId: 'late', topics: lateTopics, generationId: 4, ownedPartitions: partitions.slice(2) },
      { memberId: 'new', topics: ['a'], generationId: -1, ownedPartitions: [] }
    ]
    const assignments = await createCooperativeStickyAssignor().assign({
      partitions: new Map([['a', partitions]]),
      members: new Map(members.map((member) => [member.memberId, { ...member, userData: null }]))
    })
    for (const { memberId, ownedPartitions } of members) {
      const owned = ownedPartitions.map(({ partition }) => partition)
      const assigned = assignments.get(memberId)?.partitions.map(({ partition }) => partition) ?? []
      assert.ok(new Set(assigned).isSubsetOf(new Set(owned)), `${memberId} gets ${assigned}`)
      assert.equal(assigned.length > 0, owned.length > 0)
    }
  }
})
