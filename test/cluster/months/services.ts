// A service that starts at the end of a topic with one busy partition, quiet ones, and added ones. It is a consumer or a
// Streams application, with either group protocol. Each record is handled, unless a warning has its offset, or the
// service has been away for the retention time of its offsets.
import assert from 'node:assert/strict'
import { Kafka, string, topic } from '@odradek/client'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import type { World } from '@odradek/world'
import { DAY_MS, HOUR_MS, type Scenario, type Workload } from './scenario.ts'

const REFUNDS = topic('refunds', { key: string(), value: string() })
const GROUP = 'refunds'
const PARTITIONS_MAX = 4
/** The last renewal of an offset can be six hours older than its last use. */
const SAFE_ABSENCE_MS = 7 * DAY_MS - 7 * HOUR_MS
const WARNING = /skips \d+ offsets? of refunds-(\d+) \((\d+) to (\d+)\)/
const WARNING_WITHOUT_RANGE = /may skip records of refunds-(\d+):.* starts at offset (\d+)/
const CLASSIC = { heartbeatIntervalMs: 1000, sessionTimeoutMs: 6000 }
const COMMON = { autoOffsetReset: 'latest', metadataMaxAgeMs: 2000 } as const

interface Program {
  readonly brokers: string[]
  readonly world: World
  readonly isClassic: boolean
  readonly handle: (value: string | null) => void
}
type Start = (program: Program) => { close(): Promise<unknown> }

function startConsumer({ brokers, world, isClassic, handle }: Program, isManual = false) {
  const kafka = new Kafka({ brokers, world })
  const commits = isManual ? { enableAutoCommit: false } : { autoCommitIntervalMs: 200 }
  const consumer = kafka.consumer({ groupId: GROUP, ...COMMON, ...commits, ...(isClassic && CLASSIC) })
  const running = consumer.run(REFUNDS, async ({ value, partition, offset }) => {
    handle(value)
    // The record is delivered again if its commit fails.
    if (isManual) await consumer.commitSync([{ topic: REFUNDS, partition, offset: offset + 1 }]).catch(() => {})
  })
  return { close: () => Promise.all([kafka.close(), running]) }
}

const startManualConsumer: Start = (program) => startConsumer(program, true)

const startStreams: Start = ({ brokers, world, isClassic, handle }) => {
  const builder = new StreamsBuilder()
  builder.stream(REFUNDS).foreach((_, value) => handle(value))
  const protocol = isClassic ? { consumer: CLASSIC } : { groupProtocol: 'streams' as const }
  const options = { applicationId: GROUP, brokers, world, commitIntervalMs: 200, pollMs: 200 }
  const streams = new KafkaStreams(builder.build(), { ...options, ...COMMON, ...protocol })
  // A close during the startup rejects it.
  streams.start().catch(() => {})
  return streams
}

export async function startService(scenario: Scenario): Promise<Workload> {
  const { random, sim, producer, admin, clockErrors } = scenario
  const configs = { 'cleanup.policy': 'delete', 'retention.ms': '-1' }
  await admin.createTopics([{ name: REFUNDS.name, numPartitions: 2, configs }])
  const start = random.pick<Start>([startConsumer, startManualConsumer, startStreams])
  const isClassic = random.chance(0.3)
  scenario.note(`${start.name} with ${isClassic ? 'the classic' : 'its own'} protocol`)

  const unhandled = new Map<string | null, { partition: number; offset: number }>()
  const warned: { partition: number; from: number; to: number }[] = []
  let partitionCount = 2
  let usedMs = -Infinity
  let service: { close(): Promise<unknown>; kill(): void } | undefined

  function restartService(): void {
    if (service !== undefined) return
    const node = sim.node(`service${scenario.nextNumber()}`)
    const log: World['logger']['log'] = (level, from, message, error) => {
      const [partition, first, last] = WARNING.exec(message)?.slice(1).map(Number) ?? []
      if (level === 'WARN' && partition !== undefined) warned.push({ partition, from: first, to: last })
      const [uncertain, start] = WARNING_WITHOUT_RANGE.exec(message)?.slice(1).map(Number) ?? []
      if (level === 'WARN' && uncertain !== undefined) warned.push({ partition: uncertain, from: 0, to: start - 1 })
      node.world.logger.log(level, from, message, error)
    }
    const world = { ...node.world, logger: { log, isEnabled: () => true } }
    const started = start({ brokers: scenario.addresses, world, isClassic, handle: (value) => unhandled.delete(value) })
    service = { close: () => started.close(), kill: () => node.kill() }
  }

  async function send(partition: number): Promise<string> {
    const value = `refund ${scenario.nextNumber()}`
    const sent = { partition, offset: -1 }
    unhandled.set(value, sent)
    sent.offset = (await producer.send(REFUNDS, { partition, value })).offset
    return value
  }

  /** Waits until the service has handled and committed a new record of the busy partition. */
  async function awaitService(): Promise<void> {
    restartService()
    for (let attempt = 0; ; attempt++) {
      assert.ok(attempt < 90, 'the service handles no records')
      const value = await send(0)
      await scenario.sleep(1000)
      const [{ offsets }] = (await admin.listConsumerGroupOffsets([GROUP])).values()
      const isCommitted = offsets.get('refunds-0')?.offset === (await readBusyEnd())
      if (!unhandled.has(value) && isCommitted) break
    }
    await scenario.sleep(1000)

    const absenceMs = sim.wallMs - usedMs + clockErrors.aheadMs + clockErrors.behindMs
    if (absenceMs > SAFE_ABSENCE_MS) unhandled.clear()
    usedMs = sim.wallMs
  }

  async function readBusyEnd(): Promise<number> {
    const [{ offset }] = (await admin.listOffsets([{ topic: REFUNDS, partition: 0, spec: 'latest' }])).values()
    return offset
  }

  async function assertAccountedFor(): Promise<void> {
    await awaitService()
    const isWarned = ({ partition, offset }: { partition: number; offset: number }) =>
      warned.some((range) => range.partition === partition && range.from <= offset && offset <= range.to)
    const listSkipped = () => [...unhandled.values()].filter((record) => !isWarned(record))
    await scenario.until(`${JSON.stringify(listSkipped())} are handled or reported`, () => listSkipped().length === 0)
  }

  async function stopService(): Promise<void> {
    // A program that is killed may not have logged its warning yet.
    await assertAccountedFor()
    if (random.chance(0.8)) await service?.close()
    service?.kill()
    service = undefined
  }

  async function refundEverywhere(): Promise<void> {
    for (let partition = 0; partition < partitionCount; partition++) await send(partition)
  }

  async function addPartition(): Promise<void> {
    if (partitionCount === PARTITIONS_MAX) return
    const [error] = (await admin.createPartitions({ refunds: partitionCount + 1 }).outcomes()).errors.values()
    // A broker that is shutting down takes no new replica.
    if (error?.code === 'INVALID_REPLICATION_FACTOR') return
    // A retry after a lost response finds the partition.
    if (error !== undefined && error.code !== 'INVALID_PARTITIONS') throw error
    await send(partitionCount++)
  }

  async function passDays(days: number): Promise<void> {
    sim.jumpWallClocks(days * DAY_MS)
    await scenario.sleep(500)
  }

  /** Only the busy partition gets records for more than a week, and then the service stops for up to four days. */
  async function stopAfterQuietWeek(): Promise<void> {
    await refundEverywhere()
    await assertAccountedFor()
    for (const days of [4, 4]) await passDays(days).then(awaitService)
    await stopService()
    await refundEverywhere()
    await passDays(random.pick([0.01, 1, 4]))
    await assertAccountedFor()
  }

  async function finish(): Promise<void> {
    await stopAfterQuietWeek()
    await addPartition()
    await assertAccountedFor()
  }

  await awaitService()
  return {
    steps: [refundEverywhere, refundEverywhere, addPartition, toggleService],
    finish,
    verify: assertAccountedFor
  }

  /** Needs no running coordinator, so that it works during any fault. */
  async function toggleService(): Promise<void> {
    if (service === undefined) return restartService()
    await scenario.sleep(1000)
    await service.close()
    service.kill()
    service = undefined
  }
}
