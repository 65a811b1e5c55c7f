import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assignStandbys, assignTasks, TaskAssignmentUtils } from '../src/assignment/assign-tasks.ts'
import type { AssignableMember } from '../src/assignment/assignable-member.ts'
import type { TaskId } from '../src/processor/task-id.ts'

const member = (id: string, owned: readonly TaskId[] = [], processId = id): AssignableMember => ({
  id,
  processId,
  owned: new Set(owned),
  state: new Set(owned)
})
const tasks: TaskId[] = ['0_0', '0_1', '0_2', '1_0', '1_1', '1_2']
const stateful = new Set<TaskId>(['1_0', '1_1', '1_2'])
const countsOf = (assigned: ReadonlyMap<string, readonly TaskId[]>): number[] =>
  [...assigned.values()].map(({ length }) => length)

test('tasks are spread evenly, including those with state', () => {
  const assigned = assignTasks([member('a'), member('b'), member('c')], tasks, stateful)
  assert.deepEqual(countsOf(assigned), [2, 2, 2])
  for (const own of assigned.values()) assert.equal(own.filter((task) => stateful.has(task)).length, 1)
})

test('a new member takes no more than its share, and others keep the rest', () => {
  const before = member('a', tasks)
  const assigned = assignTasks([before, member('b')], tasks, stateful)
  assert.deepEqual(countsOf(assigned), [3, 3])
  const again = assignTasks([member('a', assigned.get('a')), member('b', assigned.get('b'))], tasks, stateful)
  for (const id of ['a', 'b']) assert.deepEqual(again.get(id)?.toSorted(), assigned.get(id)?.toSorted())
})

test('a new member takes some tasks of each subtopology', () => {
  const four: TaskId[] = ['0_0', '0_1', '1_0', '1_1']
  const assigned = assignTasks([member('a', four), member('b')], four, new Set(four))
  assert.deepEqual(
    [assigned.get('a'), assigned.get('b')],
    [
      ['0_0', '1_0'],
      ['0_1', '1_1']
    ]
  )
})

test('standbys are in other processes than their task', () => {
  const members = [member('a1', [], 'a'), member('a2', [], 'a'), member('b')]
  const active = assignTasks(members, tasks, stateful)
  const standbys = assignStandbys(members, active, stateful, 2)
  for (const { id, processId } of members)
    for (const task of standbys.get(id) ?? [])
      assert.ok(members.every((other) => other.processId !== processId || !active.get(other.id)?.includes(task)))
  assert.equal([...standbys.values()].flat().length, 3)
})

test('an assignor of the user can keep tasks, spread them, and exchange them by rack', () => {
  const members = [
    { ...member('a', ['0_0']), rack: 'x' },
    { ...member('b', ['0_1']), rack: 'y' }
  ]
  const application = {
    members,
    tasks: tasks.slice(0, 2),
    stateful,
    racksOf: (task: TaskId) => [[task === '0_0' ? 'y' : 'x']]
  }
  assert.deepEqual(countsOf(TaskAssignmentUtils.stickyAssignment({ ...application, tasks })), [3, 3])
  const assigned = TaskAssignmentUtils.identityAssignment(application)
  TaskAssignmentUtils.optimizeRackAwareActiveTasks(application, assigned, { nonOverlapCost: 11 })
  assert.deepEqual([...assigned.values()], [['0_0'], ['0_1']])
  TaskAssignmentUtils.optimizeRackAwareActiveTasks(application, assigned)
  assert.deepEqual([...assigned.values()], [['0_1'], ['0_0']])
  assert.throws(
    () => TaskAssignmentUtils.optimizeRackAwareActiveTasks(application, assigned, { trafficCost: Number.NaN }),
    /whole numbers/
  )
})
