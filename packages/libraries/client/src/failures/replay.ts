// Replays a group's dead letters to that group alone, through the replay topics that its runs read.
//
// Progress is the committed offset of a separate group for each dead letter topic and group. It advances only after
// the copies are acknowledged, so an interruption loses nothing. Before each batch is sent, its end is committed as the
// offset's metadata, from which the next replay knows which dead letters it may repeat. A partition without progress
// has never been replayed, or its progress has expired, so the replay topics decide what may be repeated there.
import { replayProgressGroup } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { Admin } from '../admin/admin.ts'
import { requireNames } from '../call-checks.ts'
import type { Consumer } from '../consumer/consumer.ts'
import type { ConsumerOptions } from '../consumer/options.ts'
import { readRanges } from '../consumer/read-ranges.ts'
import type { ConsumerRecord } from '../consumer/record.ts'
import { INSPECT } from '../consumer/resume/inspection.ts'
import { REPLAY_CHECK_INTERVAL_MS } from '../consumer/run/former-retry-topics.ts'
import { readOldest } from '../consumer/run/read-next.ts'
import { createReplayCopy, createReplayTopic, isRetryCopy, replayTopicName } from '../consumer/run/retry-topics.ts'
import { illegalState } from '../errors.ts'
import { sleep, unlessAborted } from '../network/retry.ts'
import { invalidConfig } from '../options.ts'
import { requireTopicPermission } from '../permissions.ts'
import { partitionKey, type TopicPartition } from '../types.ts'
import type { DeadLetter } from './copies.ts'
import { EarlierCopies } from './earlier-copies.ts'

export interface ReplayOptions {
  /** The group whose dead letters are replayed. Its `run` or `runBatch` needs `deadLetter`. */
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
  /** The replayed dead letters that an earlier replay may have sent, if it was interrupted or its progress is gone. */
  readonly mayRepeat: readonly Position[]
  /** The `dlq.report.only` records of dead letters that had no room for headers. These are not replayed. */
  readonly tooLarge: readonly Position[]
}

export interface ReplayClients {
  readonly admin: Admin
  openConsumer(options: ConsumerOptions): Consumer
  send(copy: DeadLetter): Promise<unknown>
  readonly warn?: (message: string) => void
}

export type ReplayStep = { readonly kind: 'skip' | 'tooLarge' } | { readonly kind: 'send'; readonly copy: DeadLetter }

/** An interrupted replay repeats at most this many dead letters. */
const BATCH_MAX = 100
/** How long the members of a group get to find a new replay topic, and to rebalance. */
const READER_WAIT_MS = 4 * REPLAY_CHECK_INTERVAL_MS
const READER_POLL_MS = 500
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

/** `endsMax` has an offset for each partition, from which on the dead letters are left for the next replay. */
export async function replayDeadLetters(
  clients: ReplayClients,
  topic: string,
  options: ReplayOptions,
  endsMax?: readonly number[]
): Promise<ReplayResult> {
  requireNames('replayDeadLetters()', options, { groupId: true, dryRun: true, signal: true })
  if (typeof options.groupId !== 'string' || options.groupId === '')
    throw invalidConfig('replayDeadLetters() needs the groupId of the group that failed the records')

  await using consumer = openReader(clients, topic, options)
  return await new Replay(clients, consumer, options).run(topic, endsMax)
}

function openReader(clients: ReplayClients, topic: string, { groupId }: ReplayOptions): Consumer {
  return clients.openConsumer({
    'group.id': replayProgressGroup(topic, groupId),
    'enable.auto.commit': false,
    'auto.offset.reset': 'earliest',
    'isolation.level': 'read_committed',
    'allow.auto.create.topics': false,
    'max.poll.records': BATCH_MAX,
    'fetch.max.wait.ms': 50
  })
}

/** Returns a warning if the group has neither committed offsets nor assigned partitions, as after a typing error. */
export async function checkReplayGroup(admin: Admin, { groupId, signal }: ReplayOptions): Promise<string | undefined> {
  // A replay that sends nothing needs no permission on the group.
  const topics = await readGroupTopics(admin, { groupId, signal }).catch(() => undefined)
  if (topics?.size !== 0) return undefined
  return `Nothing was replayed, and the group ${groupId} has no members or committed offsets. Check its spelling.`
}

async function readGroupTopics(
  admin: Admin,
  { groupId, signal }: { readonly groupId: string; readonly signal?: AbortSignal | undefined }
): Promise<ReadonlySet<string>> {
  const [{ offsets }] = (await admin.listConsumerGroupOffsets([groupId], { signal })).values()
  const assigned = (await listMembers(admin, { groupId, signal })).flatMap(({ assignment }) => assignment)
  return new Set([...offsets.values(), ...assigned].flatMap((each) => each?.topic ?? []))
}

async function listMembers(admin: Admin, { groupId, signal }: ReplayOptions) {
  const { values } = await admin.describeConsumerGroups([groupId], { signal }).outcomes()
  return values.get(groupId)?.members ?? []
}

/** What remains to be replayed of one partition. An earlier replay may have sent the dead letters before `doubtEnd`. */
interface Range {
  readonly partition: TopicPartition
  readonly offset: number
  readonly end: number
  readonly doubtEnd: number
}

function toCommit({ partition, offset, doubtEnd }: Omit<Range, 'end'>) {
  return { ...partition, offset, metadata: doubtEnd > offset ? String(doubtEnd) : '' }
}

class Replay {
  readonly #clients: ReplayClients
  readonly #consumer: Consumer
  readonly #options: ReplayOptions
  readonly #result = { replayed: 0, skipped: 0, mayRepeat: [] as Position[], tooLarge: [] as Position[] }
  /** The replay topics that the group is known to read. */
  readonly #readTopics = new Set<string>()

  constructor(clients: ReplayClients, consumer: Consumer, options: ReplayOptions) {
    this.#clients = clients
    this.#consumer = consumer
    this.#options = options
  }

  async run(topic: string, endsMax: readonly number[] | undefined): Promise<ReplayResult> {
    const { dryRun, signal } = this.#options
    const ranges = await this.#readRanges(topic, endsMax)
    if (!dryRun) await this.#requireWritePermissions(topic, ranges)

    // Idle partitions are committed too, so that missing progress never means that a partition was merely empty, and
    // so that each replay postpones the expiry on Apache Kafka.
    if (!dryRun) await this.#consumer.commitSync(ranges.map(toCommit), { signal })
    for (const range of ranges) {
      if (range.offset < range.end) await this.#replayRange(range)
    }

    const { admin, warn } = this.#clients
    if (warn !== undefined && this.#result.replayed === 0 && ranges.some(({ end }) => end > 0)) {
      const warning = await checkReplayGroup(admin, this.#options)
      if (warning !== undefined) warn(warning)
    }
    return this.#result
  }

  async #readRanges(topic: string, endsMax: readonly number[] | undefined): Promise<Range[]> {
    const call = { signal: this.#options.signal }
    const [described] = (await this.#clients.admin.describeTopics([topic], call)).values()
    const partitions = described.partitions.map(({ partition }) => ({ topic, partition }))

    // The ends are fixed first, so that a record that fails again is left for the next replay.
    const starts = await this.#consumer.beginningOffsets(partitions, call)
    const ends = await this.#consumer.endOffsets(partitions, call)
    const progress = await this.#consumer.committed(partitions, call)

    await using letters = openReader(this.#clients, topic, this.#options)
    await using copies = openReader(this.#clients, topic, this.#options)
    const earlier = new EarlierCopies(this.#clients.admin, copies, this.#options.signal)
    const ranges: Range[] = []
    for (const partition of partitions) {
      const key = partitionKey(topic, partition.partition)
      const saved = progress.get(key)
      const end = Math.min(ends.get(key) ?? 0, endsMax === undefined ? Infinity : (endsMax[partition.partition] ?? 0))
      const range = { partition, offset: saved?.offset ?? starts.get(key) ?? 0, end }
      const isUnknown = saved?.offset === undefined && range.offset < range.end
      const doubtEnd = isUnknown ? await this.#findDoubtEnd(letters, range, earlier) : Number(saved?.metadata) || 0
      ranges.push({ ...range, doubtEnd })
    }
    return ranges
  }

  /** A batch that only some of its replay topics accept would be sent again by every attempt. */
  async #requireWritePermissions(topic: string, ranges: readonly Range[]): Promise<void> {
    const { groupId, signal } = this.#options
    await using letters = openReader(this.#clients, topic, this.#options)
    const replayTopics = new Set<string>()
    for (const { partition, end } of ranges.filter(({ offset, end }) => offset < end)) {
      for await (const records of this.#read(letters, { partition, end })) {
        for (const step of records.map((record) => planReplay(record, groupId))) {
          if (step.kind === 'send') replayTopics.add(step.copy.topic)
        }
      }
    }
    await requireTopicPermission(this.#clients.admin, 'WRITE', [...replayTopics], { signal })
  }

  /** A replay proceeds in order, so it has also passed everything before the last dead letter that it has sent. */
  async #findDoubtEnd(letters: Consumer, range: Omit<Range, 'doubtEnd'>, earlier: EarlierCopies): Promise<number> {
    let doubtEnd = 0
    for await (const records of this.#read(letters, range)) {
      for (const record of records) {
        const step = planReplay(record, this.#options.groupId)
        if (step.kind === 'send' && (await earlier.mayInclude(step.copy))) doubtEnd = record.offset + 1
      }
    }
    return doubtEnd
  }

  async #replayRange({ partition, end, doubtEnd }: Range): Promise<void> {
    const { dryRun, signal } = this.#options
    const save = (offset: number, sentEnd: number) =>
      this.#consumer.commitSync([toCommit({ partition, offset, doubtEnd: sentEnd })], { signal })

    this.#consumer.assign([partition])
    let from = await this.#consumer.position(partition, { signal })
    for await (const records of this.#read(this.#consumer, { partition, end })) {
      const to = Math.min(end, await this.#consumer.position(partition, { signal }))
      if (to === from) continue

      const copies = this.#select(records, doubtEnd)
      for (const { topic } of copies) {
        if (this.#readTopics.has(topic)) continue
        await this.#requireReplayTopic(topic)
        await this.#requireReader(topic)
        this.#readTopics.add(topic)
      }
      if (dryRun) continue

      if (copies.length > 0) await save(from, Math.max(to, doubtEnd))
      await unlessAborted(Promise.all(copies.map((copy) => this.#clients.send(copy))), signal)
      await save(to, doubtEnd)
      from = to
    }
  }

  /** Starts at the committed offset. */
  #read(consumer: Consumer, { partition, end }: Pick<Range, 'partition' | 'end'>) {
    return readRanges(consumer, [{ ...partition, end }], { signal: this.#options.signal })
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

  /** A run leaves a topic with the application's own records alone. A replay needs no permission to read its topic. */
  async #requireReplayTopic(topic: string): Promise<void> {
    const { signal } = this.#options
    const oldest = await readOldest(this.#consumer[INSPECT].cluster, topic, { signal }).catch((error) => {
      if (error?.errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) throw error
    })
    if (oldest === undefined || isRetryCopy(oldest)) return
    throw illegalState(
      `Dead letters cannot be replayed through ${topic}, because it has records that no replay wrote: move those records to a topic with another name, delete ${topic}, and then replay again`
    )
  }

  /** A copy in a topic that the group does not read would count as replayed, and never be handled. */
  async #requireReader(topic: string): Promise<void> {
    const groupTopics = await readGroupTopics(this.#clients.admin, this.#options)
    if (groupTopics.has(topic)) return

    // Any producer can write a dead letter's headers, so they must name a topic that the group reads.
    const origin = [...groupTopics].find((name) => replayTopicName(name) === topic)
    if (origin !== undefined && (await this.#isMissing(topic))) {
      if (!this.#options.dryRun) await createReplayTopic(this.#consumer[INSPECT].cluster, origin, this.#options.signal)
      if (this.#options.dryRun || (await this.#awaitReader(topic))) return
    }

    throw illegalState(
      `The group ${this.#options.groupId} does not read ${topic}: start its run with deadLetter and the Read permission on that topic, and then replay again`
    )
  }

  async #isMissing(topic: string): Promise<boolean> {
    const { errors } = await this.#clients.admin.describeTopics([topic], { signal: this.#options.signal }).outcomes()
    return errors.get(topic)?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  }

  /** Resolves to false if the group has no members, or if none of them gets the topic in time. */
  async #awaitReader(topic: string): Promise<boolean> {
    const { world } = this.#consumer[INSPECT].cluster
    for (const endMs = world.clock.monotonicMs() + READER_WAIT_MS; ;) {
      const members = await listMembers(this.#clients.admin, this.#options)
      if (members.some(({ assignment }) => assignment.some((each) => each.topic === topic))) return true
      if (members.length === 0 || world.clock.monotonicMs() >= endMs) return false
      await sleep(world, READER_POLL_MS, this.#options.signal)
    }
  }
}
