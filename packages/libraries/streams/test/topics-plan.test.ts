// The topics and tasks that follow from a topology.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string } from '@odradek/client'
import { planTopics, type TopicsPlan } from '../src/assignment/topics-plan.ts'
import { StreamsBuilder } from '../src/dsl/streams-builder.ts'
import { JoinWindows, TimeWindows } from '../src/dsl/windows.ts'

const text = { key: string(), value: string() }

function planOf(draw: (builder: StreamsBuilder) => void, counts: Readonly<Record<string, number>>): TopicsPlan {
  const builder = new StreamsBuilder()
  draw(builder)
  const options = { applicationId: 'app', counts: new Map(Object.entries(counts)), additionalRetentionMs: 1000 }
  return planTopics(builder.build().builder, options)
}

test('a repartition topic has the partition count of its sources, and changelogs that of their tasks', () => {
  const plan = planOf(
    (builder) =>
      builder
        .stream('in', text)
        .selectKey((_, value) => value)
        .groupByKey()
        .count({ store: 'c' }),
    { in: 3 }
  )
  assert.deepEqual([...plan.tasks.keys()], ['0_0', '0_1', '0_2', '1_0', '1_1', '1_2'])
  assert.deepEqual([...plan.stateful], ['1_0', '1_1', '1_2'])
  assert.deepEqual(
    [...plan.internal].map(([name, { partitions, configs }]) => [name, partitions, configs['cleanup.policy']]),
    [
      ['app-c-repartition', 3, 'delete'],
      ['app-c-changelog', 3, 'compact']
    ]
  )
})

test('changelogs of windows keep records that may change, and a margin', () => {
  const windows = new TimeWindows(500, { graceMs: 100 })
  const plan = planOf((builder) => builder.stream('in', text).groupByKey().windowedBy(windows).count({ store: 'w' }), {
    in: 1
  })
  const { configs } = plan.internal.get('app-w-changelog') ?? { configs: {} }
  assert.deepEqual(configs, {
    'message.timestamp.type': 'CreateTime',
    'cleanup.policy': 'compact,delete',
    'retention.ms': '1600'
  })
})

test('joined topics have equal partition counts', () => {
  const join = (isRekeyed: boolean) => (builder: StreamsBuilder) => {
    const left = builder.stream('left', text)
    const changed = isRekeyed ? left.selectKey((_, value) => value) : left
    changed.join(builder.stream('right', text), (a, b) => a + b, new JoinWindows(10, { graceMs: 0 }))
  }
  assert.throws(() => planOf(join(false), { left: 2, right: 4 }), {
    code: 'TOPOLOGY_INVALID',
    message: /left 2, right 4/
  })
  const plan = planOf(join(true), { left: 2, right: 4 })
  assert.equal([...plan.internal].find(([name]) => name.endsWith('-repartition'))?.[1].partitions, 4)
})

test('missing topics are named in the error', () => {
  assert.deepEqual(planOf((builder) => builder.stream(['in', 'nowhere'], text).to('out'), { in: 1 }).missing, [
    'nowhere'
  ])
})
