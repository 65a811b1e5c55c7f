// How long a broker keeps the offset of a stopped group, by the settings of the broker and of the topic.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'

const DAY_MS = 86_400_000
const days = (count: number): string => String(count * DAY_MS)
type Settings = Record<string, string>

/** The offset exists half a day before the last number of days, and is gone half a day after it. */
const CASES: readonly [title: string, broker: Settings, topic: Settings, days: number][] = [
  ['a topic with the defaults, whose last segment can be open for a week', {}, {}, 14],
  ['a topic with a short retention', {}, { 'retention.ms': days(1), 'segment.ms': days(1) }, 7],
  ['a topic with a long retention', {}, { 'retention.ms': days(90) }, 97],
  ['a topic that inherits a long retention', { 'log.retention.hours': String(60 * 24) }, {}, 67],
  ['a topic that accepts future timestamps', {}, { 'message.timestamp.after.max.ms': days(20) }, 34],
  ['a topic without retention', {}, { 'retention.ms': '-1' }, 400],
  ['a topic with more retention than the bound', {}, { 'retention.ms': days(1000) }, 400],
  ['a compacted topic', {}, { 'cleanup.policy': 'compact' }, 400],
  [
    'any topic if the setting has its default value',
    { 'offsets.retention.minutes': '10080' },
    { 'retention.ms': '-1' },
    7
  ],
  ['any topic if the setting is above the bound', { 'offsets.retention.minutes': String(500 * 1440) }, {}, 500]
]

for (const [title, broker, configs, keptDays] of CASES)
  test(`an offset lasts ${keptDays} days in ${title}`, () =>
    withCluster({ settings: { 'offsets.retention.check.interval.ms': '500', ...broker } }, async (cluster) => {
      const { admin } = cluster
      await admin.createTopics([{ name: 'events', numPartitions: 1, configs }])
      await admin.alterConsumerGroupOffsets('assigned', [{ topic: 'events', partition: 0, offset: 0 }])
      for (const groupProtocol of ['classic', 'consumer'] as const) {
        await using consumer = cluster.kafka.consumer({ groupId: groupProtocol, groupProtocol })
        consumer.subscribe('events')
        await consumer.ready()
      }

      const listAfter = async (count: number): Promise<string[]> => {
        cluster.sim.jumpWallClocks(count * DAY_MS)
        await cluster.sleep(1100)
        return (await admin.listGroups()).map(({ groupId }) => groupId).sort()
      }
      assert.deepEqual(await listAfter(keptDays - 0.5), ['assigned', 'classic', 'consumer'])
      assert.deepEqual(await listAfter(1), [])
    }))
