// Takes over jobs from the broker: those that fill its lock window, and those that Apache Kafka is about to drop.
//
// A job is written to the parking log (parking-log.ts) before its original record is accepted, so it always exists in
// one of the two. Parking is invisible to the handler. A worker owns its parked jobs while it is a group member. After
// it crashes or stops, another worker claims each job by rewriting it with its own member id, and the first claim wins.
// A race can run a job twice, but a tombstone is written only when a job is finished.

import { topicIdPartitionKey } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { Deserializers } from '../../../consumer/fetch/fetched-records.ts'
import { legacyRecord } from '../../../consumer/record.ts'
import { toKafkaError } from '../../../errors.ts'
import type { DeadLetterSender } from '../../../failures/copies.ts'
import { sleep, unlessAborted } from '../../../network/retry.ts'
import type { AnyRecord } from '../../share-partition.ts'
import { type Delivery, type Disposition, LOGGER, type Lock } from '../delivery.ts'
import { type ParkedJob, type ParkedState, ParkingLog, type ParkingLogOptions } from './parking-log.ts'

export interface ParkingLotOptions extends Omit<ParkingLogOptions, 'jobsTopic'> {
  readonly memberId: string
  readonly topics: () => Iterable<string>
  readonly getDeserializers: (topic: string) => Deserializers<unknown, unknown>
  readonly createSender: () => DeadLetterSender
  readonly onAck: (partitionId: string, offset: number) => void
  readonly wake: () => void
}

/** The lock of a parked job. It never expires. */
export class ParkedLock implements Lock {
  readonly location: Lock['location']
  readonly partitionId: string
  readonly deliveryCount: number
  #onSettled: ((disposition: Disposition) => void) | undefined

  constructor(topic: string, state: ParkedState, onSettled: (disposition: Disposition) => void) {
    this.location = { topic, topicId: state.topicId, partition: state.partition }
    this.partitionId = topicIdPartitionKey(state)
    this.deliveryCount = state.deliveryCount
    this.#onSettled = onSettled
  }

  get isHeld(): boolean {
    return this.#onSettled !== undefined
  }

  settle(disposition: Disposition): void {
    this.#onSettled?.(disposition)
    this.drop()
  }

  drop(): void {
    this.#onSettled = undefined
  }
}

/** The jobs of one topic that have no living owner: the offset of each one's record, by id. */
interface Orphans {
  readonly topic: string
  readonly offsets: Map<string, number>
}

const SCAN_INTERVAL_MS = 10_000
/**
 * The scan interval while other workers own parked jobs, which would be orphaned if those workers stopped or crashed.
 */
const WATCH_INTERVAL_MS = 2000
const SCAN_TIMEOUT_MS = 60_000
/** A worker fetches nothing during a claim. */
const CLAIM_TIMEOUT_MS = 5000
const WRITE_PAUSE_MS = 1000

export class ParkingLot {
  readonly #options: ParkingLotOptions
  readonly #logs = new Map<string, ParkingLog>()
  readonly #preparing = new Map<ParkingLog, Promise<string | undefined>>()
  /** The jobs of this worker by id, until their last record is written. A move in progress has no lock yet. */
  readonly #held = new Map<string, ParkedLock | undefined>()
  readonly #creating = new Map<ParkingLog, Promise<void>>()
  /** The job of each lock that is not settled. */
  readonly #unsettled = new WeakMap<ParkedLock, ParkedJob>()
  readonly #writes = new Set<Promise<void>>()
  readonly #closing = new AbortController()
  readonly #idPrefix: string
  #moveCount = 0
  #firstTries = 0
  #orphans: Orphans[] = []
  #claimed: { readonly lock: ParkedLock; readonly record: AnyRecord }[] = []
  #task: { readonly isClaim: boolean; readonly done: Promise<void> } | undefined
  #scanAtMs = 0
  #sender: DeadLetterSender | undefined

  constructor(options: ParkingLotOptions) {
    this.#options = options
    this.#idPrefix = Buffer.from(options.cluster.world.random.bytes(12)).toString('hex')
  }

  /** True while jobs are being claimed, finished or released. A write that has failed once does not count. */
  get isExchanging(): boolean {
    return this.isClaiming || this.#firstTries > 0
  }

  get isClaiming(): boolean {
    return this.#task?.isClaim === true
  }

  /** True while parked jobs exist, so that the next scan is due soon. */
  get isWatching(): boolean {
    return this.#logs.values().some((log) => log.entries.keys().some((id) => !log.isObsolete(id)))
  }

  /** Writes a copy of the job, and resolves to its lock. */
  async put({ record, lock }: Delivery, deliveryCount: number): Promise<ParkedLock> {
    const { topic, topicId } = lock.location
    const { offset, timestamp, timestampType, leaderEpoch = -1, rawKey: key, rawValue: value, headers } = record
    const origin = { topicId, partition: record.partition, offset, timestamp, timestampType, leaderEpoch }

    const log = this.#log(topic)
    const asideTopicId = await this.#prepare(log)
    const state = { owner: this.#options.memberId, deliveryCount, asideTopicId, ...origin }
    const job = { id: `${this.#idPrefix}-${this.#moveCount++}`, state, key, value, headers }

    this.#held.set(job.id, undefined)
    try {
      await this.#send(log, job.id, job)
    } catch (error) {
      // The copy may have been written anyway.
      this.#write(log, job.id, undefined)
      throw error
    }

    return this.#lock(topic, job)
  }

  /** Looks for orphans periodically, and claims up to `room` of them. */
  step(room: number): void {
    if (this.#task !== undefined) return

    const [orphans] = this.#orphans
    if (orphans !== undefined && room > 0) this.#begin(true, (signal) => this.#claim(orphans, room, signal))
    else if (this.#now() >= this.#scanAtMs) this.#begin(false, (signal) => this.#scan(signal))
  }

  takeClaimed(): { readonly lock: ParkedLock; readonly record: AnyRecord } | undefined {
    return this.#claimed.shift()
  }

  /** Resolves when no claim is in progress. */
  async untilClaimed(): Promise<void> {
    if (this.#task?.isClaim) await this.#task.done
  }

  /**
   * Call this before releasing jobs, or the jobs of a deleted topic would be written to the recreated topic's parking
   * log.
   */
  async dropDeleted(): Promise<void> {
    await this.#task?.done
    this.#begin(false, (signal) => this.#scan(signal))
    await this.#task?.done
  }

  /** Waits for the final writes until the signal aborts. A job whose final write is missing goes to the next worker. */
  async close(signal: AbortSignal): Promise<void> {
    await unlessAborted(Promise.all(this.#writes), signal).catch(() => {})
    this.#closing.abort()
    await Promise.all([this.#sender?.close(0), ...Array.from(this.#logs.values(), (log) => log.close())])
  }

  #begin(isClaim: boolean, work: (signal: AbortSignal) => Promise<void>): void {
    const { cluster, wake } = this.#options
    const options = { timeoutMs: isClaim ? CLAIM_TIMEOUT_MS : SCAN_TIMEOUT_MS, signal: this.#closing.signal }

    const done = cluster
      .within('Looking for parked jobs', options, work)
      .catch((error) => {
        const hasJobs = this.#logs.values().some(({ entries }) => entries.size > 0)
        const isWorthReporting = hasJobs || toKafkaError(error).errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
        this.#orphans = []
        if (isWorthReporting) this.#warn('The jobs that other workers have parked cannot be read yet', error)
      })
      .finally(() => {
        this.#task = undefined
        wake()
      })
    this.#task = { isClaim, done }
  }

  async #scan(signal: AbortSignal): Promise<void> {
    const { memberId, topics } = this.#options
    this.#scanAtMs = this.#now() + SCAN_INTERVAL_MS

    const found: Orphans[] = []
    for (const topic of topics()) {
      const log = this.#log(topic)
      const wasHidden = log.isHidden
      await log.catchUp(signal)
      if (log.isHidden && !wasHidden) {
        const lack = `This worker has no permissions on ${log.topic}, so it cannot run the jobs that other workers have parked there`
        this.#warn(
          `${lack}, and Apache Kafka may drop a job that it cannot finish: allow Create, Read, Write and DescribeConfigs`,
          undefined
        )
      }
      await this.#dropObsolete(topic, signal)
      await this.#replaceLost(topic, signal)

      const ids = [...log.entries.keys()].filter((id) => !this.#held.has(id) && !log.isObsolete(id))
      if (ids.length > 0) this.#scanAtMs = Math.min(this.#scanAtMs, this.#now() + WATCH_INTERVAL_MS)
      const offsets = await log.findOrphans(ids, signal, memberId)
      if (offsets.size > 0) found.push({ topic, offsets })
    }
    this.#orphans = found
  }

  /** Drops the locks of jobs whose topic was deleted, as a broker does. */
  async #dropObsolete(topic: string, signal: AbortSignal): Promise<void> {
    const log = this.#log(topic)
    const held = [...this.#held].filter(([, lock]) => lock?.location.topic === topic)
    if (held.length === 0) return

    // A job has no entry if the parking log was deleted too.
    const topicId = await log.findJobsTopicId(signal)
    for (const [id, lock] of held) {
      const isObsolete = log.entries.has(id) ? log.isObsolete(id) : lock?.location.topicId !== topicId
      if (lock === undefined || !isObsolete) continue
      lock.drop()
      this.#held.delete(id)
    }
  }

  /** Writes this worker's jobs again if somebody has deleted the parking log, which had their only copies. */
  async #replaceLost(topic: string, signal: AbortSignal): Promise<void> {
    const log = this.#log(topic)
    const lost = [...this.#held].filter(([id, lock]) => lock?.location.topic === topic && !log.entries.has(id))
    if (lost.length === 0) return

    const asideTopicId = await unlessAborted(this.#prepare(log), signal)
    const writes = lost.map(async ([id, lock]) => {
      const job = lock && this.#unsettled.get(lock)
      if (lock === undefined || job === undefined || job.state.asideTopicId === asideTopicId) return

      const renewed = withState(job, { asideTopicId })
      await this.#send(log, id, renewed)
      if (this.#unsettled.has(lock)) this.#unsettled.set(lock, renewed)
    })
    await unlessAborted(Promise.all(writes), signal)
  }

  async #claim({ topic, offsets }: Orphans, room: number, signal: AbortSignal): Promise<void> {
    const { memberId } = this.#options
    const log = this.#log(topic)
    await log.catchUp(signal)

    // An entry that has changed since the scan has a new owner, or is finished.
    const ids: string[] = []
    for (const [id, offset] of offsets) {
      if (ids.length >= room) break
      offsets.delete(id)
      if (log.entries.get(id)?.offset === offset) ids.push(id)
    }
    if (offsets.size === 0) this.#orphans.shift()

    // A job that this worker already owns comes from an interrupted claim, whose delivery was already counted.
    const claims = (await log.read(ids, signal)).map((job) =>
      job.state.owner === memberId
        ? job
        : withState(job, { owner: memberId, deliveryCount: job.state.deliveryCount + 1 })
    )
    await unlessAborted(Promise.all(claims.map((job) => this.#send(log, job.id, job))), signal)

    const newer = new Map<string, (ParkedJob | undefined)[]>(claims.map(({ id }) => [id, []]))
    await log.catchUp(signal, (id, job) => newer.get(id)?.push(job))

    const winners = new Map<string, ParkedJob | undefined>()
    for (const claim of claims) {
      const records = newer.get(claim.id) ?? []
      const isOwn = (job: ParkedJob | undefined) => job?.state.owner === memberId
      if (isOwn(records[0])) this.#deliver(topic, claim)
      else if (isOwn(records.at(-1))) winners.set(claim.id, records.includes(undefined) ? undefined : records[0])
    }
    if (winners.size > 0) await this.#undoClaims(log, winners, signal)
  }

  /** Rewrites the winning records, because compaction would otherwise keep this worker's losing claims instead. */
  async #undoClaims(log: ParkingLog, winners: Map<string, ParkedJob | undefined>, signal: AbortSignal): Promise<void> {
    await unlessAborted(Promise.all(Array.from(winners, ([id, job]) => this.#send(log, id, job))), signal)

    // If the winner has finished a job in the meantime, the rewrite has resurrected it, so write its tombstone again.
    await log.catchUp(signal, (id, job) => {
      if (job === undefined && winners.get(id) !== undefined) this.#write(log, id, undefined)
    })
  }

  #deliver(topic: string, job: ParkedJob): void {
    const { getDeserializers, onAck } = this.#options
    const { state } = job
    const lock = this.#lock(topic, job)

    const hooks = {
      onAck: (offset: number) => onAck(lock.partitionId, offset),
      getDeliveryCount: () => state.deliveryCount
    }
    const { key, value } = getDeserializers(topic)
    const source = { ...state, ...hooks, key, value, topic, topicId: undefined }
    const record = legacyRecord(source, { ...job, ...state })
    this.#claimed.push({ lock, record })
  }

  #lock(topic: string, first: ParkedJob): ParkedLock {
    const lock: ParkedLock = new ParkedLock(topic, first.state, (type) => {
      const job = this.#unsettled.get(lock) ?? first
      this.#unsettled.delete(lock)

      const isFinished = type === 'accept' || type === 'reject'
      const deliveryCount = job.state.deliveryCount - (type === 'refund' ? 1 : 0)
      this.#write(this.#log(topic), job.id, isFinished ? undefined : withState(job, { owner: '', deliveryCount }))
    })
    this.#held.set(first.id, lock)
    this.#unsettled.set(lock, first)
    return lock
  }

  /** Writes this worker's final record for a job in the background, and retries during an outage. */
  #write(log: ParkingLog, id: string, job: ParkedJob | undefined): void {
    const { signal } = this.#closing
    const message = `The state of a job could not be written to ${log.topic}, so the job may run again`
    const wait = { kind: 'parked job', cause: 'dependency', topic: log.topic, message, loggerName: LOGGER } as const
    const waiter = this.#options.cluster.work.waiter(wait)
    const tryOnce = () =>
      this.#create(log)
        .then(() => this.#send(log, id, job))
        .then(
          () => true,
          (error) => {
            if (!signal.aborted) waiter.report(error)
            return signal.aborted || toKafkaError(error).fatal
          }
        )

    const write = async (): Promise<void> => {
      this.#firstTries++
      let isOver = await tryOnce()
      this.#firstTries--
      this.#options.wake()

      while (!isOver) {
        await sleep(this.#options.cluster.world, WRITE_PAUSE_MS, signal).catch(() => {})
        isOver = signal.aborted || (await tryOnce())
      }
      waiter.end()
      this.#held.delete(id)
      if (job !== undefined) this.#scanAtMs = 0
    }

    const writing = write().finally(() => this.#writes.delete(writing))
    this.#writes.add(writing)
  }

  async #send(log: ParkingLog, id: string, job: ParkedJob | undefined): Promise<void> {
    this.#closing.signal.throwIfAborted()
    this.#sender ??= this.#options.createSender()
    await this.#sender.send(log.encode(id, job))
  }

  /**
   * Jobs that are parked concurrently share one check. Later ones check again, because the topic may have been deleted.
   */
  #prepare(log: ParkingLog): Promise<string | undefined> {
    return this.#preparing.getOrInsertComputed(log, () =>
      log.prepare({ signal: this.#closing.signal }).finally(() => this.#preparing.delete(log))
    )
  }

  /**
   * Concurrent writes share one check. They are attempted even if the check fails, so that it cannot cause a job to be
   * lost.
   */
  #create(log: ParkingLog): Promise<void> {
    return this.#creating.getOrInsertComputed(log, () =>
      log
        .create({ signal: this.#closing.signal })
        .catch(() => {})
        .finally(() => this.#creating.delete(log))
    )
  }

  #log(jobsTopic: string): ParkingLog {
    return this.#logs.getOrInsertComputed(jobsTopic, () => new ParkingLog({ ...this.#options, jobsTopic }))
  }

  #warn(message: string, error: unknown): void {
    if (!this.#closing.signal.aborted) this.#options.cluster.world.logger.log('WARN', LOGGER, message, error)
  }

  #now(): number {
    return this.#options.cluster.world.clock.monotonicMs()
  }
}

function withState(job: ParkedJob, changes: Partial<ParkedState>): ParkedJob {
  return { ...job, state: { ...job.state, ...changes } }
}
