// The responses of Apache Kafka 4.3.1's server-side assignors. Where Java's response depends on the order of a hash
// map, the response here must be as even, and must not move more partitions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openGoldens } from '@odradek/testkit'
import type { AssignedMember, Assignor } from '../../src/consumer/assignors/assignor.ts'
import { rangeAssignor } from '../../src/consumer/assignors/range.ts'
import { uniformAssignor } from '../../src/consumer/assignors/uniform.ts'
import { simpleAssignor } from '../../src/share/simple-assignor.ts'

type Plain = Record<string, Record<string, number[]>>
interface Case {
  side: string
  assignor: string
  case: number
  round: number
  topics: Record<string, { partitions: number }>
  members: {
    memberId: string
    instanceId: string | null
    subscribedTopicIds: string[]
    current: Record<string, number[]>
  }[]
  dependsOnMemberOrder: boolean
  assignment: Plain
}

const byTopic = (partitions: Record<string, number[]>) =>
  new Map(Object.entries(partitions).map(([id, of]) => [id, new Set(of)]))

function assign(assignor: Assignor, { topics, members }: Case): Plain {
  const assigned: AssignedMember[] = members.map(({ memberId, instanceId, subscribedTopicIds, current }) => ({
    memberId,
    instanceId,
    topicIds: subscribedTopicIds,
    current: byTopic(current)
  }))
  const assignment = assignor.assign({ members: assigned, partitionCount: (id) => topics[id].partitions })
  return Object.fromEntries(Array.from(assignment, ([id, partitions]) => [id, plain(partitions)]))
}

function plain(partitions: ReadonlyMap<string, ReadonlySet<number>>): Record<string, number[]> {
  return Object.fromEntries(Array.from(partitions, ([id, of]) => [id, [...of].sort((a, b) => a - b)]))
}

/** Members without partitions may be named or not. */
const withoutEmpty = (assignment: Plain): Plain =>
  Object.fromEntries(Object.entries(assignment).filter(([, topics]) => Object.keys(topics).length > 0))

function onlySubscribed({ assignment, members }: Case): Plain {
  return Object.fromEntries(
    members.map(({ memberId, subscribedTopicIds }) => {
      const topics = Object.entries(assignment[memberId] ?? {})
      return [
        memberId,
        Object.fromEntries(
          topics.filter(([id, partitions]) => subscribedTopicIds.includes(id) && partitions.length > 0)
        )
      ]
    })
  )
}

const sizesOf = (assignment: Plain, members: Case['members']): number[] =>
  members.map(({ memberId }) => Object.values(assignment[memberId] ?? {}).flat().length).sort((a, b) => a - b)

function keptBy(assignment: Plain, members: Case['members']): number {
  let kept = 0
  for (const { memberId, current } of members)
    for (const [id, partitions] of Object.entries(current)) {
      const now = new Set(assignment[memberId]?.[id])
      kept += partitions.filter((partition) => now.has(partition)).length
    }
  return kept
}

function assertComplete(assignment: Plain, { topics, members }: Case, isShared: boolean): void {
  const subscribed = new Set(members.flatMap(({ subscribedTopicIds }) => subscribedTopicIds))
  const expected = [...subscribed].flatMap((id) =>
    Array.from({ length: topics[id].partitions }, (_, partition) => `${id} ${partition}`)
  )
  const given = Object.entries(assignment).flatMap(([memberId, of]) =>
    Object.entries(of).flatMap(([id, partitions]) => {
      assert.ok(
        members.find((member) => member.memberId === memberId)?.subscribedTopicIds.includes(id),
        `${memberId} did not subscribe to ${id}`
      )
      return partitions.map((partition) => `${id} ${partition}`)
    })
  )
  assert.deepEqual((isShared ? [...new Set(given)] : given).sort(), expected.sort())
}

for (const assignor of [rangeAssignor, uniformAssignor, simpleAssignor]) {
  test(`${assignor.name} assigns as Apache Kafka does`, () => {
    const cases = openGoldens()
      .lines<Case>('assignors.ndjson.gz')
      .filter((each) => each.side === 'server' && each.assignor === assignor.name)
    assert.ok(cases.length > 100)
    for (const each of cases) {
      const name = `case ${each.case}, round ${each.round}`
      const ours = assign(assignor, each)
      // Apache Kafka's simple assignor keeps topics that members no longer subscribe to.
      const theirs = onlySubscribed(each)
      // Members of a share group read the same partitions.
      assertComplete(ours, each, assignor === simpleAssignor)
      if (!each.dependsOnMemberOrder) assert.deepEqual(withoutEmpty(ours), withoutEmpty(theirs), name)
      assert.deepEqual(sizesOf(ours, each.members), sizesOf(theirs, each.members), `${name}: not as even`)
      assert.ok(keptBy(ours, each.members) >= keptBy(theirs, each.members), `${name}: moves more partitions`)
    }
  })
}
