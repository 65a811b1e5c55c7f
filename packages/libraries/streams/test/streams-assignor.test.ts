// Whole rebalances of a classic group, from the bytes of the subscriptions to those of the assignments.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomUuid } from '@odradek/base'
import { decodeAssignmentInfo } from '../src/assignment/assignment-info.ts'
import { StreamsAssignor } from '../src/assignment/streams-assignor.ts'
import { formatTaskId, RUNNING_TASK_OFFSET } from '../src/assignment/subscription-info.ts'
import { TaskSources } from '../src/assignment/task-sources.ts'
import { planTopics } from '../src/assignment/topics-plan.ts'
import { StreamsBuilder, type StreamsOptions } from '../src/index.ts'
import { readOptions } from '../src/runtime/options.ts'

interface Instance {
  readonly owns?: readonly number[]
  /** Partitions whose stores are complete there. */
  readonly copies?: readonly number[]
  /** Threads of one process have the same number. */
  readonly process?: number
  /** The sum of the offsets of each copy. Default: the end. */
  readonly offsetSum?: number
  readonly zone?: string
  readonly requestsShutdown?: boolean
}

/**
 * `racks` has a letter for each partition. Returns `active/standby` for each instance, and `@time` for a scheduled
 * rebalance. A negative `end` is unknown.
 */
async function rebalance(
  racks: string,
  end: number,
  instances: readonly Instance[],
  options: StreamsOptions = {}
): Promise<string[]> {
  const builder = new StreamsBuilder()
  builder.table('in', { store: 's' })
  const members = instances.map(
    ({ owns = [], copies = [], zone = '', requestsShutdown = false, process, offsetSum = end }, at) => {
      const assignor = new StreamsAssignor({
        processId: randomUuid((size) => Buffer.alloc(size, (process ?? at) + 1)),
        sources: new TaskSources(builder.build().builder, 'app'),
        world: { clock: { now: () => 0, monotonicMs: () => 0 }, logger: { isEnabled: () => false, log() {} } },
        options: readOptions({ applicationId: 'app', clientTags: { zone }, ...options }),
        taskOffsetSums: () =>
          new Map(
            [...owns, ...copies].map((each) => [
              formatTaskId(0, each),
              owns.includes(each) ? RUNNING_TASK_OFFSET : offsetSum
            ])
          ),
        listEndOffsets: async (topicPartitions) =>
          end < 0
            ? assert.fail('away')
            : new Map(topicPartitions.map(({ topic, partition }) => [`${topic}-${partition}`, end])),
        prepare: async (counts) =>
          planTopics(builder.build().builder, { applicationId: 'app', counts, additionalRetentionMs: 0 }),
        hasCommittedHeldRange: async () => false,
        onAssignment() {}
      })
      assignor.requestsShutdown = requestsShutdown
      const ownedPartitions = owns.map((partition) => ({ topic: 'in', partition }))
      return {
        assignor,
        memberId: `m${at}`,
        topics: ['in'],
        rackId: zone,
        ownedPartitions,
        generationId: 1,
        userData: assignor.userData()
      }
    }
  )
  const partitions = new Map([['in', [...racks].map((rack, partition) => ({ topic: 'in', partition, racks: [rack] }))]])
  const assigned = await members[0].assignor.assign({
    partitions,
    members: new Map(members.map((each) => [each.memberId, each]))
  })
  return [...assigned.values()].map(({ userData }) => {
    const { activeTasks, standbyTasks, nextRebalanceMs, errorCode } = decodeAssignmentInfo(userData as Buffer)
    if (errorCode !== 0) return `error ${errorCode}${activeTasks}`
    return `${activeTasks}/${[...standbyTasks.keys()]}${Number.isFinite(nextRebalanceMs) ? `@${nextRebalanceMs}` : ''}`.replaceAll(
      '0_',
      ''
    )
  })
}

test('tasks with large stores move after their warm-up, two at a time', async () => {
  const all = { owns: [0, 1, 2, 3, 4, 5] }
  const step = (...instances: Instance[]) => rebalance('aaaaaa', 10_001, instances)
  assert.deepEqual(await step(all, {}), ['0,1,2,3,4,5/@600000', '/3,4'])
  assert.deepEqual(await step(all, { copies: [3, 4] }), ['0,1,2,5/@600000', '/5,3,4'])
  assert.deepEqual(await step({ owns: [0, 1, 2, 5] }, { copies: [3, 4] }), ['0,1,2,5/@600000', '3,4/5'])
  assert.deepEqual(await step({ owns: [0, 1, 2] }, { owns: [3, 4], copies: [5] }), ['0,1,2/', '3,4,5/'])
  assert.deepEqual(await rebalance('aaaaaa', 10_000, [all, {}]), ['0,1,2/', '/'])
})

test('the task of a lost instance goes to its standby, even when that has more work', async () => {
  assert.deepEqual(await rebalance('aa', 50_000, [{ owns: [0], copies: [1] }, {}]), ['0,1/@600000', '/1'])
})

test('tasks go to the rack of their partitions, unless a move costs more', async () => {
  const instances = [...'abc'].map((zone) => ({ zone }))
  const plain = ['0,3/', '1,4/', '2,5/']
  assert.deepEqual(await rebalance('bcacab', 0, instances), plain)
  for (const rackAwareAssignmentStrategy of ['min_traffic', 'balance_subtopology'] as const) {
    assert.deepEqual(await rebalance('bcacab', 0, instances, { rackAwareAssignmentStrategy }), ['2,4/', '0,5/', '1,3/'])
    assert.deepEqual(
      await rebalance('bcacab', 0, instances, {
        rackAwareAssignmentStrategy,
        'rack.aware.assignment.non_overlap_cost': 11
      }),
      plain
    )
  }
})

test('standbys go to another zone than their task', async () => {
  const instances = [...'aabb'].map((zone) => ({ zone }))
  const options = { numStandbyReplicas: 1, rackAwareAssignmentTags: ['zone'] }
  assert.deepEqual(await rebalance('aaaa', 0, instances, options), ['0/2', '1/3', '2/0', '3/1'])
})

test('all members learn of a missing topic or a shutdown, and no task moves while the ends of changelogs are unknown', async () => {
  assert.deepEqual(await rebalance('', 0, [{}, {}]), ['error 1', 'error 1'])
  assert.deepEqual(await rebalance('aa', 0, [{}, { requestsShutdown: true }]), ['error 4', 'error 4'])
  assert.deepEqual(await rebalance('aa', -1, [{ owns: [0, 1] }, {}]), ['0,1/@600000', '/1'])
})

test('racks count only when every instance has one', async () => {
  assert.deepEqual(await rebalance('ba', 0, [{ zone: 'a' }, {}], { rackAwareAssignmentStrategy: 'min_traffic' }), [
    '0/',
    '1/'
  ])
})

test('a copy is warm within acceptable.recovery.lag of the end of its changelog, and not beyond that end', async () => {
  for (const [offsetSum, expected] of [
    [39_999, '0,1/@600000'],
    [40_000, '0/'],
    [50_001, '0,1/@600000']
  ] as const)
    assert.deepEqual(await rebalance('aa', 50_000, [{ owns: [0, 1] }, { copies: [1], offsetSum }]), [expected, '/1'])
})

test('a task moves between threads of one process without a warm-up or a standby', async () => {
  for (const copies of [[], [1]])
    assert.deepEqual(await rebalance('aaa', 50_000, [{ owns: [0, 1] }, { process: 0, copies }, { owns: [2] }]), [
      '0/',
      '/',
      '2/'
    ])
})
