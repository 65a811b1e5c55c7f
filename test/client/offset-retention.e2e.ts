// Apache Kafka counts the retention of most offsets from their last commit. Its shortest retention is a minute, so the
// clients get a wall clock on which an hour takes ten seconds.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, string, topic } from '@odradek/client'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import type { World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { startBroker } from '../support/brokers.ts'
import { eventually } from './eventually.ts'

const SALES = topic('sales', { key: string(), value: string() })
const overrides = {
  'offsets.retention.minutes': '1',
  'offsets.retention.check.interval.ms': '500',
  'group.streams.initial.rebalance.delay.ms': '0'
}

function createFastWorld(): World {
  const world = createNodeWorld({ logger: { log() {}, isEnabled: () => false }, onHalt() {} })
  const startMs = Date.now()
  const now = () => Date.now() + 3_600_000 * Math.floor((Date.now() - startMs) / 10_000)
  return { ...world, clock: { ...world.clock, monotonicMs: () => world.clock.monotonicMs(), now } }
}

test('quiet consumers and Streams keep their offsets on Apache Kafka', { timeout: 300_000 }, async () => {
  await using broker = await startBroker({ kind: 'apache', overrides })
  const own = { brokers: broker.bootstrapServers, world: createFastWorld() }
  await using kafka = new Kafka(own)
  const admin = kafka.admin()
  await admin.createTopics([SALES])
  await kafka.producer().send(SALES, { key: 'tea', value: 'sale', timestamp: Date.now() })

  const createStreams = () => {
    const builder = new StreamsBuilder()
    builder.stream(SALES).groupByKey().count({ store: 'sold' })
    const options = { applicationId: 'streams', commitIntervalMs: 500, ...own }
    const exact = { groupProtocol: 'streams', processingGuarantee: 'exactly_once_v2' } as const
    return new KafkaStreams(builder.build(), { ...options, ...exact })
  }
  const streams = createStreams()
  await streams.start()

  const create = (groupId: string, enableAutoCommit: boolean) =>
    kafka.consumer({ groupId, enableAutoCommit, autoOffsetReset: 'earliest', autoCommitIntervalMs: 500 })
  const consumers = [create('member', true), create('assigned', true), create('manual', false), create('atomic', false)]
  const [member, assigned, manual, atomic] = consumers
  assigned.assign([{ topic: SALES, partition: 0 }])
  for (const consumer of [member, manual, atomic]) consumer.subscribe(SALES)

  let endMs = Infinity
  const repeat = async (step: () => Promise<unknown>) => {
    while (Date.now() < endMs) await step()
  }
  const running = Promise.all([
    repeat(() => member.poll()),
    repeat(() => assigned.poll()),
    repeat(() => manual.poll().then(({ count }) => (count > 0 ? manual.commitSync() : undefined))),
    repeat(() => kafka.transaction(atomic, async () => {}))
  ])
  const groupIds = ['assigned', 'atomic', 'manual', 'member', 'streams']
  const listKept = async () => {
    const { values } = await admin.listConsumerGroupOffsets(groupIds).outcomes()
    return groupIds.filter((id) => values.get(id)?.offsets.get('sales-0')?.offset === 1)
  }
  await eventually(async () => assert.deepEqual(await listKept(), groupIds), 90_000).finally(() => {
    endMs = Date.now() + 62_000
  })
  await running
  await Promise.all([streams, ...consumers].map((each) => each.close()))

  // A program that commits by hand is not renewed, which shows that the broker has checked.
  await eventually(async () => assert.ok(!(await listKept()).includes('manual')), 20_000)
  await sleep(1000)
  assert.deepEqual(await listKept(), ['assigned', 'atomic', 'member', 'streams'])

  await admin.deleteStreamsGroups(['streams'])
  await using restarted = createStreams()
  await assert.rejects(restarted.start(), { reason: 'STATE_WITHOUT_OFFSETS' })
})
