// Replays a group's dead letters to that group alone, through the replay topics that its runs read.
//
// Progress is the committed offset of a separate group for each dead letter topic and group. It advances only after
// the copies are acknowledged, so an interruption loses nothing. Before each batch is sent, its end is committed as the
// offset's metadata, from which the next replay knows which dead letters it may repeat.
import type { World } from '@odradek/world'
import type { Admin } from '../admin/admin.ts'
import { requireNames } from '../call-checks.ts'
import type { Consumer } from '../consumer/consumer.ts'
import type { ConsumerOptions } from '../consumer/options.ts'
import type { ConsumerRecord } from '../consumer/record.ts'
import { createReplayCopy } from '../consumer/run/retry-topics.ts'
import { illegalState, timedOut } from '../errors.ts'
import { unlessAborted } from '../network/retry.ts'
import { invalidConfig } from '../options.ts'
import { partitionKey, type TopicPartition } from '../types.ts'
import type { DeadLetter } from './copies.ts'

export interface ReplayOptions {
  /** The group whose dead letters are replayed. Its `run` or `runBatch` needs `replayTopics: true`. */
  readonly groupId: string
  /** Reports what a replay would do, and writes nothing. Default false. */
  readonly dryRun?: boolean
  /** Interrupts the replay, which then rejects. The next replay resumes it. */
  readonly signal?: AbortSignal
}

type Position = Pick<ConsumerRecord, 'partition' | 'offset'>

export interface ReplayResult {
  /** The number of dead letters that were replayed. */
  readonly replayed: number
  /** The number of other records, such as the dead letters of other groups. */
  readonly skipped: number
  /** The replayed dead letters that an interrupted replay may already have sent. */
  readonly mayRepeat: readonly Position[]
  /** The `dlq.report.only` records of dead letters that had no room for headers. These are not replayed. */
  readonly tooLarge: readonly Position[]
}

export interface ReplayClients {
  readonly admin: Admin
  openConsumer(options: ConsumerOptions): Consumer
  send(copy: DeadLetter): Promise<unknown>
  readonly world: Pick<World, 'clock'>
}

export type ReplayStep = { readonly kind: 'skip' | 'tooLarge' } | { readonly kind: 'send'; readonly copy: DeadLetter }

/** An interrupted replay repeats at most this many dead letters. */
const BATCH_MAX = 100
const STALL_MS = 60_000
const FIRST_HEADER = 'dlq.original.topic'

export function planReplay(
  record: Pick<ConsumerRecord, 'headers' | 'rawKey' | 'rawValue'>,
  groupId: string
): ReplayStep {
  // The failure report follows the record's own headers, which may include the report of an earlier failure.
  const { headers } = record
  const start = headers.findLastIndex(({ key }) => key === FIRST_HEADER)
  const report = new Map(headers.slice(start).map(({ key, value }) => [key, value?.toString()]))
  const topic = report.get(FIRST_HEADER)
  if (!topic || report.get('dlq.group.id') !== groupId) return { kind: 'skip' }
  if (report.has('dlq.report.only')) return { kind: 'tooLarge' }

  const [partition, offset, timestamp] = ['partition', 'offset', 'timestamp'].map(
    (name) => report.get(`dlq.original.${name}`) ?? ''
  )
  const own = headers.filter(({ key }, at) => at < start || !key.startsWith('dlq.'))
  const content = { key: record.rawKey, value: record.rawValue, headers: own }
  return { kind: 'send', copy: createReplayCopy(content, { topic, partition, offset, timestamp, groupId }) }
}

export async function replayDeadLetters(
  clients: ReplayClients,
  topic: string,
  options: ReplayOptions
): Promise<ReplayResult> {
  requireNames('replayDeadLetters()', options, { groupId: true, dryRun: true, signal: true })
  if (typeof options.groupId !== 'string' || options.groupId === '')
    throw invalidConfig('replayDeadLetters() needs the groupId of the group that failed the records')

  await using consumer = clients.openConsumer({
    // A topic name has no colon, so two pairs of topic and group cannot share this id.
    'group.id': `odradek-replay:${topic}:${options.groupId}`,
    'enable.auto.commit': false,
    'auto.offset.reset': 'earliest',
    'isolation.level': 'read_committed',
    'allow.auto.create.topics': false,
    'max.poll.records': BATCH_MAX,
    'fetch.max.wait.ms': 50
  })
  return await new Replay(clients, consumer, options).run(topic)
}

class Replay {
  readonly #clients: ReplayClients
  readonly #consumer: Consumer
  readonly #options: ReplayOptions
  readonly #result = { replayed: 0, skipped: 0, mayRepeat: [] as Position[], tooLarge: [] as Position[] }
  /** The topics that the group is known to read. */
  #groupTopics: ReadonlySet<string> = new Set()

  constructor(clients: ReplayClients, consumer: Consumer, options: ReplayOptions) {
    this.#clients = clients
    this.#consumer = consumer
    this.#options = options
  }

  async run(topic: string): Promise<ReplayResult> {
    const call = { signal: this.#options.signal }
    const [described] = (await this.#clients.admin.describeTopics([topic], call)).values()
    const partitions = described.partitions.map(({ partition }) => ({ topic, partition }))

    // The ends are fixed first, so that a record that fails again is left for the next replay.
    const ends = await this.#consumer.endOffsets(partitions, call)
    const progress = await this.#consumer.committed(partitions, call)
    for (const each of partitions) {
      const key = partitionKey(topic, each.partition)
      const { offset = 0, metadata } = progress.get(key) ?? {}
      const end = ends.get(key) ?? 0
      if (offset < end) await this.#replayPartition(each, { end, doubtEnd: Number(metadata) || 0 })
    }
    return this.#result
  }

  /** An interrupted replay may have sent the dead letters before `doubtEnd`. */
  async #replayPartition(
    partition: TopicPartition,
    { end, doubtEnd }: { readonly end: number; readonly doubtEnd: number }
  ): Promise<void> {
    const consumer = this.#consumer
    const { dryRun, signal } = this.#options
    const { clock } = this.#clients.world
    const save = (offset: number, sentEnd: number) =>
      consumer.commitSync([{ ...partition, offset, metadata: sentEnd > offset ? String(sentEnd) : '' }], { signal })

    consumer.assign([partition])
    let from = await consumer.position(partition, { signal })
    for (let deadlineMs = clock.monotonicMs() + STALL_MS; from < end; ) {
      const records = (await consumer.poll({ timeoutMs: 100, signal })).toArray().filter(({ offset }) => offset < end)
      const to = Math.min(end, await consumer.position(partition, { signal }))
      if (to === from) {
        if (clock.monotonicMs() < deadlineMs) continue
        throw timedOut(`Reading the dead letters of ${partitionKey(partition.topic, partition.partition)}`, STALL_MS)
      }

      const copies = this.#select(records, doubtEnd)
      for (const { topic } of copies) await this.#requireReader(topic)
      if (!dryRun) {
        if (copies.length > 0) await save(from, Math.max(to, doubtEnd))
        await unlessAborted(Promise.all(copies.map((copy) => this.#clients.send(copy))), signal)
        await save(to, doubtEnd)
      }
      from = to
      deadlineMs = clock.monotonicMs() + STALL_MS
    }
  }

  /** Adds the records to the result, and returns the copies to send. */
  #select(records: readonly ConsumerRecord[], doubtEnd: number): DeadLetter[] {
    const result = this.#result
    return records.flatMap((record) => {
      const { partition, offset } = record
      const step = planReplay(record, this.#options.groupId)
      if (step.kind === 'skip') result.skipped++
      if (step.kind === 'tooLarge') result.tooLarge.push({ partition, offset })
      if (step.kind !== 'send') return []

      result.replayed++
      if (offset < doubtEnd) result.mayRepeat.push({ partition, offset })
      return step.copy
    })
  }

  /** A copy in a topic that the group does not read would count as replayed, and never be handled. */
  async #requireReader(topic: string): Promise<void> {
    if (this.#groupTopics.has(topic)) return

    const { admin } = this.#clients
    const { groupId, signal } = this.#options
    const [{ offsets }] = (await admin.listConsumerGroupOffsets([groupId], { signal })).values()
    const { values } = await admin.describeConsumerGroups([groupId], { signal }).outcomes()
    const assigned = values.get(groupId)?.members.flatMap(({ assignment }) => assignment) ?? []
    this.#groupTopics = new Set([...offsets.values(), ...assigned].flatMap((each) => each?.topic ?? []))
    if (this.#groupTopics.has(topic)) return

    throw illegalState(
      `The group ${groupId} does not read ${topic}: start its run with replayTopics: true, and then replay again`
    )
  }
}
