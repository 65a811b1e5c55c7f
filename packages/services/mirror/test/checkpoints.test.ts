import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Consumer, ConsumerRecord } from '@odradek/client'
import { partial } from '@odradek/testkit/partial'
import { Groups } from '../src/checkpoints.ts'
import { formatCheckpoint, formatOffsetSync } from '../src/formats.ts'
import { createPair, failure, outcomes, topics, world } from './pairs.ts'

const checkpoint = (group: string, upstreamOffset: number, downstreamOffset: number) => ({
  group,
  topic: 'west.orders',
  partition: 0,
  upstreamOffset,
  downstreamOffset,
  metadata: '',
  topicId: undefined
})

test('only groups without members are moved, and never back or blindly', async () => {
  const at = (offset: number) => ({ offsets: new Map([['west.orders-0', { offset }]]) })
  const moved: string[] = []
  const target = {
    listGroups: async () => [
      { groupId: 'behind', groupState: 'Empty' },
      { groupId: 'new', groupState: 'Dead' },
      { groupId: 'running', groupState: 'Stable' }
    ],
    listConsumerGroupOffsets: () =>
      outcomes({ behind: at(4), ahead: at(6), equal: at(5) }, { unread: failure('DENIED', false) }),
    alterConsumerGroupOffsets: (group: string) => moved.push(group) && outcomes()
  }
  const groups = new Groups(world, createPair({}, {}, target), () => undefined)
  await groups.syncGroupOffsets(
    ['behind', 'ahead', 'equal', 'running', 'unread', 'new'].map((group) => checkpoint(group, 9, 5))
  )
  assert.deepEqual(moved, ['behind', 'new'])
})

test('a checkpoint goes back only with its group', () => {
  const groups = new Groups(world, createPair({}), () => undefined)
  const offsets = [
    [10, 8],
    [10, 8],
    [12, 7],
    [12, 9],
    [3, 1]
  ]
  assert.deepEqual(
    offsets.map(([upstream, downstream]) => groups.changed([checkpoint('g', upstream, downstream)]).length),
    [1, 0, 0, 1, 1]
  )
})

test('the offset syncs of a deleted copy move no group beyond the end of the new copy', async () => {
  let endOffset = 50
  const source = {
    listTopics: topics('orders'),
    listGroups: async () => [{ groupId: 'g' }, { groupId: 'connect-sink' }],
    listConsumerGroupOffsets: (groups: string[]) =>
      outcomes(
        Object.fromEntries(groups.map((group) => [group, { offsets: [{ topic: 'orders', partition: 0, offset: 60 }] }]))
      )
  }
  const target = {
    listTopics: topics('west.orders'),
    listOffsets: () => outcomes({ 'west.orders-0': { offset: endOffset } })
  }
  const pair = createPair({}, source, target)
  pair.createInternalTopic = async () => undefined
  pair.readInternalTopic = async (_, topic, onRecord) => {
    const { key, value } = formatOffsetSync({ topic: 'orders', partition: 0, upstreamOffset: 59, downstreamOffset: 49 })
    if (topic === pair.syncs.topic)
      onRecord(partial<ConsumerRecord>({ rawKey: key, rawValue: value, header: () => undefined }))
    return { close: async () => undefined } as Consumer
  }
  const groups = new Groups(world, pair, () => undefined)
  await groups.start()
  await groups.find()
  assert.deepEqual(groups.changed(await groups.translate()), [checkpoint('g', 60, 50)])
  endOffset = 0
  assert.deepEqual(await groups.translate(), [])
  assert.equal(groups.changed([checkpoint('g', 61, 1)]).length, 1)
})

test('a stored checkpoint stands in for a group that is away, but not beyond a known end or for a denied group', async () => {
  const ends: Record<string, object> = { 'west.orders-0': { offset: 5 } }
  const source = {
    listTopics: topics(),
    listGroups: async () => [{ groupId: 'away' }, { groupId: 'denied' }],
    listConsumerGroupOffsets: () => outcomes({}, { away: failure('AWAY', true), denied: failure('DENIED', false) })
  }
  const moved: string[] = []
  const pair = createPair({}, source, {
    listTopics: topics('west.orders'),
    listOffsets: () => outcomes(ends),
    listGroups: async () => [],
    listConsumerGroupOffsets: () => outcomes(),
    alterConsumerGroupOffsets: (group: string) => moved.push(group) && outcomes({}, { p: failure('DENIED', false) })
  })
  const stored = [
    checkpoint('away', 9, 5),
    checkpoint('denied', 9, 5),
    checkpoint('beyond', 9, 6),
    checkpoint('connect-x', 9, 5)
  ]
  pair.createInternalTopic = async () => undefined
  pair.readInternalTopic = async (_, topic, onRecord) => {
    if (topic === pair.syncs.topic) return {} as Consumer
    for (const { key, value } of [{ key: Buffer.of(1), value: Buffer.of(1) }, ...stored.map(formatCheckpoint)])
      onRecord(partial({ rawKey: key, rawValue: value, header() {} }))
    throw failure('AWAY', true)
  }
  const warnings: string[] = []
  const groups = new Groups(world, pair, (message) => warnings.push(message))
  await groups.start()
  await groups.translate()
  await groups.syncLatest()
  assert.deepEqual(moved, ['away', 'denied'])
  assert.equal(warnings.length, 4)
  await groups.find()
  assert.deepEqual(await groups.translate(), [stored[0]])
  delete ends['west.orders-0']
  assert.deepEqual(await groups.translate(), [])
})

test('no group is moved in a partition whose log start offset cannot be read', async () => {
  let starts = outcomes({}, { 'west.orders-0': failure('AWAY', true) })
  const moved: number[] = []
  const target = {
    listTopics: topics('west.orders'),
    listOffsets: ([{ spec }]: { spec: string }[]) =>
      spec === 'latest' ? outcomes({ 'west.orders-0': { offset: 50 } }) : starts,
    listGroups: async () => [],
    listConsumerGroupOffsets: () => outcomes(),
    alterConsumerGroupOffsets: (_: string, [{ offset }]: { offset: number }[]) => moved.push(offset) && outcomes()
  }
  const groups = new Groups(world, createPair({}, {}, target), () => undefined)
  groups.changed([checkpoint('g', 9, 5)])

  await groups.syncLatest()
  starts = outcomes({ 'west.orders-0': { offset: 20 } })
  await groups.syncLatest()
  assert.deepEqual(moved, [20])
})

test('checkpoints are overdue while a group, or the list of groups, is unavailable', async () => {
  let nowMs = 0
  let errors = {}
  let listGroups = async () => [{ groupId: 'g' }]
  const source = {
    listTopics: topics(),
    listGroups: () => listGroups(),
    listConsumerGroupOffsets: () => outcomes({}, errors)
  }
  const clock = { now: () => nowMs, monotonicMs: () => nowMs }
  const groups = new Groups({ ...world, clock }, createPair({}, source), () => undefined)
  const overdueAfterTranslation = async () => {
    nowMs += 100_000
    await groups.find().catch(() => undefined)
    await groups.translate()
    return groups.overdueMs
  }

  assert.equal(await overdueAfterTranslation(), -60_000)
  errors = { g: failure('AWAY', true) }
  assert.equal(await overdueAfterTranslation(), 40_000)
  errors = { g: failure('DENIED', false) }
  assert.equal(await overdueAfterTranslation(), -60_000)
  listGroups = () => Promise.reject(failure('AWAY', true))
  assert.equal(await overdueAfterTranslation(), 40_000)
})
