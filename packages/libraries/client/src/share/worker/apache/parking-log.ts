// The compacted topic `TOPIC.set-aside`, which stores parked jobs.
//
// The newest record for a key contains the complete job and the member that owns it. A tombstone means that the job is
// finished. Only offsets and owners are kept in memory, so reading the jobs themselves takes a second pass.
//
// A parked job becomes obsolete when its jobs topic is deleted. A restore rewrites the job with the new ids of both
// topics, whereas in a plain copy of the topics neither id matches.
import { readTopicDurationMs, SET_ASIDE_STATE_HEADER, setAsideTopic } from '@odradek/base'
import { ErrorCode, type RecordHeader, type TimestampType } from '@odradek/protocol'
import { describeShareGroups } from '../../../admin/share-groups.ts'
import { describeTopics } from '../../../admin/topics.ts'
import type { Consumer } from '../../../consumer/consumer.ts'
import type { ConsumerOptions } from '../../../consumer/options.ts'
import { ReadDeadline, readRanges } from '../../../consumer/read-ranges.ts'
import type { ConsumerRecord } from '../../../consumer/record.ts'
import { DELETE_RETENTION_MS } from '../../../consumer/resume/evidence.ts'
import { GuardedReader, type ReadPosition } from '../../../consumer/resume/guarded-reader.ts'
import { RebuildHistory } from '../../../consumer/resume/rebuild-history.ts'
import { TRAITS } from '../../../declarations/ensure-topics.ts'
import { illegalState, toKafkaError } from '../../../errors.ts'
import type { DeadLetter } from '../../../failures/copies.ts'
import type { Cluster } from '../../../network/cluster.ts'
import type { CallOptions } from '../../../types.ts'
import { createCompanion, readSetting } from '../companion-topic.ts'

/** The location of the job's original record, and the job's current owner. */
export interface ParkedState {
  /** The id of a member, or '' for a job that was released. */
  readonly owner: string
  readonly deliveryCount: number
  readonly topicId: string
  /** The id of the topic that the job was parked in, or restored to. */
  readonly asideTopicId: string | undefined
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly timestampType: TimestampType
  readonly leaderEpoch: number
}

export interface ParkedJob {
  /** Unique each time a job is parked, so that a tombstone never deletes another worker's copy of the same record. */
  readonly id: string
  readonly state: ParkedState
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
}

export interface ParkingLogOptions {
  readonly cluster: Cluster
  readonly jobsTopic: string
  readonly groupId: string
  readonly createReader: (options: ConsumerOptions) => Consumer
}

interface Entry extends Pick<ParkedState, 'owner' | 'timestamp' | 'topicId' | 'asideTopicId'> {
  /** The offset of the job's newest record. */
  readonly offset: number
}

const KEY_HEADER = 'aside.key'
const CLOSE_MS = 100
const BEGINNING: ReadPosition = { offset: 0, leaderEpoch: -1 }
const SETTINGS = {
  // A point-in-time restore compares these records with acknowledgements, whose timestamps come from a broker.
  'message.timestamp.type': 'LogAppendTime',
  'cleanup.policy': 'compact'
}
/** Compaction skips the active segment. */
const SMALL_SEGMENTS = { optionalConfigs: { 'segment.ms': '3600000', 'segment.bytes': String(128 * 2 ** 20) } }
/** The additional space that a parked job needs for its key and state. */
const STATE_BYTES = 16 * 1024

export class ParkingLog {
  readonly topic: string
  /** The group's unfinished jobs by id, as of the last `catchUp`. */
  readonly entries = new Map<string, Entry>()
  /** True once ACLs have kept this client from knowing whether the topic exists. */
  isHidden = false
  readonly #options: ParkingLogOptions
  readonly #history: RebuildHistory
  #topicId: string | undefined
  #jobsTopicId: string | undefined
  #position = BEGINNING
  /** The wall-clock time at which the last complete `catchUp` began. */
  #upToDateMs = 0
  #reader: Consumer | undefined

  constructor(options: ParkingLogOptions) {
    this.topic = setAsideTopic(options.jobsTopic)
    this.#options = options
    this.#history = new RebuildHistory(options.cluster.world)
  }

  /** Creates the topic, and resolves to its id. Rejects if it could lose a job, or if this client could not read it. */
  async prepare(options: CallOptions): Promise<string | undefined> {
    await this.create(options)

    const policy = await readSetting(this.#options.cluster, this.topic, 'cleanup.policy', options)
    const isCompacted = policy?.value === 'compact'
    const described = await this.#findTopic(this.topic, options)
    const isReadable = described?.authorizedOperations?.includes('READ') !== false
    if (!isCompacted || !isReadable)
      throw illegalState(`${this.topic} needs cleanup.policy=compact and the permission Read`)
    return described?.topicId
  }

  /** Creates the topic if it is missing. Otherwise a write would auto-create it without compaction. */
  async create(options: CallOptions): Promise<void> {
    const { cluster, jobsTopic } = this.#options
    if ((await this.#findTopic(this.topic, options)) !== undefined) return

    const limit = await readSetting(cluster, jobsTopic, 'max.message.bytes', options).catch(() => undefined)
    const jobBytes = Number(limit?.value)
    const size = jobBytes < 2 ** 30 ? { 'max.message.bytes': String(jobBytes + STATE_BYTES) } : undefined
    const topic = { name: this.topic, jobsTopic, numPartitions: 1, configs: { ...SETTINGS, ...size } }
    await createCompanion(cluster, { ...topic, [TRAITS]: SMALL_SEGMENTS }, options)
  }

  /** Reads all new records. `onJob` is called for each record of the group, with undefined for a tombstone. */
  async catchUp(signal: AbortSignal, onJob?: (id: string, job: ParkedJob | undefined) => void): Promise<void> {
    const topicId = (await this.#findTopic(this.topic, { signal }))?.topicId
    if (topicId !== this.#topicId) {
      this.#topicId = topicId
      this.#position = BEGINNING
      this.entries.clear()
    }
    if (topicId === undefined) return

    const { entries } = this
    const { offset: knownEnd } = this.#position
    const onRecord = (target: Map<string, Entry>, record: ConsumerRecord): void => {
      const id = this.#readId(record)
      if (id === undefined) return

      const job = decode(id, record)
      if (job === undefined) target.delete(id)
      else target.set(id, { ...job.state, offset: record.offset })
      if (record.offset >= knownEnd) onJob?.(id, job)
    }

    const nowMs = this.#options.cluster.world.clock.now()
    const isResumed = await this.#readToEnd(this.#position, signal, (records, position) => {
      for (const record of records) onRecord(entries, record)
      this.#position = position
    })
    if (!isResumed) await this.#rebuild(signal, onRecord)
    this.#upToDateMs = nowMs

    // This comes last, so that the id is not older than any entry.
    if (this.entries.size > 0) this.#jobsTopicId = await this.findJobsTopicId(signal)
  }

  async findJobsTopicId(signal: AbortSignal): Promise<string | undefined> {
    return (await this.#findTopic(this.#options.jobsTopic, { signal }))?.topicId
  }

  /** True for an entry whose topic was deleted. Its record stays, because a broker's list of topics may be outdated. */
  isObsolete(id: string): boolean {
    const entry = this.entries.get(id)
    return entry !== undefined && entry.asideTopicId === this.#topicId && entry.topicId !== this.#jobsTopicId
  }

  /**
   * Returns the offsets of the entries whose owner is not a group member, or is `self`. The members are read after the
   * log, so that they include every live owner.
   */
  async findOrphans(ids: readonly string[], signal: AbortSignal, self?: string): Promise<Map<string, number>> {
    const { cluster, groupId } = this.#options
    const orphans = new Map<string, number>()
    if (ids.length === 0) return orphans

    const members = await describeShareGroups(cluster, [groupId], { signal }).then(
      (groups) => [...groups.values()][0].members,
      (error) => (toKafkaError(error).errorCode === ErrorCode.GROUP_ID_NOT_FOUND ? [] : Promise.reject(error))
    )
    const living = new Set(members.map(({ consumerId }) => consumerId).filter((id) => id !== self))
    for (const id of ids) {
      const entry = this.entries.get(id)
      if (entry !== undefined && !living.has(entry.owner)) orphans.set(id, entry.offset)
    }
    return orphans
  }

  /** Reads the jobs of these entries. A job that has since been rewritten may be missing. */
  async read(ids: readonly string[], signal: AbortSignal): Promise<ParkedJob[]> {
    const wanted = new Map(ids.map((id) => [this.entries.get(id)?.offset ?? -1, id]))
    wanted.delete(-1)
    if (wanted.size === 0) return []

    const offsets = [...wanted.keys()].sort((a, b) => a - b)
    const jobs: ParkedJob[] = []
    const range = { topic: this.topic, partition: 0, start: offsets[0], end: offsets[offsets.length - 1] + 1 }
    for await (const records of readRanges(this.#openReader(), [range], { signal })) {
      for (const record of records) {
        const id = wanted.get(record.offset)
        const job = id === undefined ? undefined : decode(id, record)
        if (job !== undefined) jobs.push(job)
      }
    }
    return jobs
  }

  /** The record for a job, or the tombstone of a finished one. */
  encode(id: string, job: ParkedJob | undefined): DeadLetter {
    const address = { topic: this.topic, partition: 0, key: Buffer.from(`${this.#options.groupId}/${id}`) }
    if (job === undefined) return { ...address, value: null, headers: [] }

    const state = { key: SET_ASIDE_STATE_HEADER, value: JSON.stringify({ ...job.state, hasValue: job.value !== null }) }
    const headers = [state, { key: KEY_HEADER, value: job.key }, ...job.headers]
    return { ...address, value: job.value ?? Buffer.alloc(0), headers }
  }

  async close(): Promise<void> {
    await this.#reader?.close({ timeoutMs: CLOSE_MS })
  }

  /** Reads the topic from its beginning, and keeps the present entries until that is complete. */
  async #rebuild(
    signal: AbortSignal,
    onRecord: (target: Map<string, Entry>, record: ConsumerRecord) => void
  ): Promise<void> {
    const entries = new Map<string, Entry>()
    let reached = BEGINNING
    const isComplete = await this.#readToEnd(BEGINNING, signal, (records, position) => {
      for (const record of records) onRecord(entries, record)
      reached = position
    })
    if (!isComplete) throw illegalState(`${this.topic} has lost records while it was being read`)

    this.entries.clear()
    for (const [id, entry] of entries) this.entries.set(id, entry)
    this.#position = reached
  }

  /** Returns false if the entries that were read up to `from` have to be rebuilt. */
  async #readToEnd(
    from: ReadPosition,
    signal: AbortSignal,
    onRecords: (records: Iterable<ConsumerRecord>, position: ReadPosition) => void
  ): Promise<boolean> {
    const consumer = this.#openReader()
    const partition = { topic: this.topic, partition: 0 }
    const [end] = (await consumer.endOffsets([partition], { signal })).values()
    if (end <= from.offset) return end === from.offset

    const readTombstoneRetentionMs = async (): Promise<number> => {
      const setting = readSetting(this.#options.cluster, this.topic, 'delete.retention.ms', { signal })
      return readTopicDurationMs((await setting.catch(() => undefined))?.value, DELETE_RETENTION_MS)
    }
    const reader = new GuardedReader(consumer, { readTombstoneRetentionMs, history: this.#history })
    consumer.assign([partition])
    consumer.resume([partition])
    if (from.offset === 0) reader.seekToBeginning(partition)
    else reader.seek(partition, from, { upToDateMs: this.#upToDateMs, isLoading: false })

    const deadline = new ReadDeadline(this.#options.cluster.apiTimeoutMs)
    while (reader.position(partition).offset < end) {
      const timeoutMs = deadline.nextPollMs([{ ...partition, start: reader.position(partition).offset, end }])
      const records = await reader.poll({ timeoutMs, signal })
      if (reader.stale.length > 0) return false
      onRecords(records, reader.position(partition))
    }
    return true
  }

  /** Undefined for the records of other groups. An id has no slash. */
  #readId({ rawKey }: ConsumerRecord): string | undefined {
    const key = String(rawKey)
    const slash = key.lastIndexOf('/')
    return key.slice(0, slash) === this.#options.groupId ? key.slice(slash + 1) : undefined
  }

  async #findTopic(name: string, options: CallOptions) {
    try {
      const describing = { ...options, includeAuthorizedOperations: true }
      return [...(await describeTopics(this.#options.cluster, [name], describing)).values()][0]
    } catch (error) {
      const { errorCode } = toKafkaError(error)
      const isHidden = errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED && name === this.topic
      this.isHidden ||= isHidden
      if (isHidden || errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return undefined
      throw error
    }
  }

  #openReader(): Consumer {
    const settings = { autoOffsetReset: 'earliest', allowAutoCreateTopics: false, fetchMaxWaitMs: 10 } as const
    this.#reader ??= this.#options.createReader(settings)
    return this.#reader
  }
}

function decode(id: string, { rawValue, headers }: ConsumerRecord): ParkedJob | undefined {
  if (rawValue === null) return undefined

  const [stateHeader, keyHeader, ...own] = headers
  const { hasValue, ...state } = JSON.parse(String(stateHeader.value))
  return { id, state, key: keyHeader.value, value: hasValue ? rawValue : null, headers: own }
}
