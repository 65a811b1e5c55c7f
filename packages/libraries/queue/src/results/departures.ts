// Asks the brokers whether the queue still has a job, because some endings store no outcome. The table of facts is in
// docs/internals/queue.md.

import type { TopicPartition } from '@odradek/client'
import { askLeaders, describeTopics, listOffsets, partitionKey } from '@odradek/client/internal'
import { BACKLOG_LIMIT_MAX, ErrorCode, type RecordHeader } from '@odradek/protocol'
import { explainDenial, hasErrorCode, type QueueContext } from '../context.ts'
import { readDeadLetters, readError } from '../failed/failed-log.ts'
import { askForJob } from '../lookups.ts'
import { readParkedJobs } from '../parked-jobs.ts'
import { readBacklog, readProgress } from '../progress.ts'
import { batchCalls, findTickets, findTopic, shareCalls } from './log.ts'
import { type Facts, hasFailedLast, type JobError, type Placement, readTicket, type Ticket } from './records.ts'

/** `undecided` means that a leader cannot search by ticket, and its lists do not settle the question. */
export type Presence = 'present' | 'departed' | 'undecided'

interface JobsTopic {
  readonly topicId: string
  /** The group's start offsets and the log's end offsets, by partition. */
  readonly starts: ReadonlyMap<number, number>
  readonly ends: ReadonlyMap<number, number>
}

function isInTopic({ topicId }: Placement, jobs: JobsTopic): boolean {
  return (topicId ?? jobs.topicId) === jobs.topicId
}

/** The leader may hold a job with an id at any offset, so only a leader that lacks its record cannot report it. */
function isAhead({ placement, failure }: Facts, jobs: JobsTopic): boolean {
  if (placement === undefined || failure !== undefined || !isInTopic(placement, jobs)) return false
  return placement.offset >= ((placement.id === undefined ? jobs.starts : jobs.ends).get(placement.partition) ?? 0)
}

/** Where a leader has a ticket's job, held or unfinished. */
interface Position {
  readonly partition: number
  readonly offset: number
  /** True if a worker has had the record, and none has it now. A leader of release 0.12 does not report that. */
  readonly isAbandoned: boolean
}

/** A worker stores a failure before it acknowledges the job, so the record that has failed does not count. */
function isToRun({ partition, offset }: Position, facts: Facts): boolean {
  const failed = hasFailedLast(facts) ? facts.failure?.record : undefined
  return partition !== failed?.partition || offset > failed.offset
}

export class Departures {
  readonly #context: QueueContext
  readonly #signal: AbortSignal
  readonly #readOffsets = shareCalls(() => this.#readJobsTopic())
  readonly #list = shareCalls(() => this.#listTickets())
  readonly #findPositions = batchCalls((tickets: string[]) => this.#readPositions(tickets))
  /** The error in the last dead letter with a ticket, if there is one. */
  readonly findError = batchCalls((tickets: string[]) => this.#readErrors(tickets))

  constructor(context: QueueContext, signal: AbortSignal) {
    this.#context = context
    this.#signal = signal
  }

  async findPresence(ticket: Ticket, facts: Facts): Promise<Presence> {
    const jobs = await this.#readOffsets()
    if (jobs === undefined) return 'departed'

    if (isAhead(facts, jobs)) return 'present'

    const positions = await this.#findPositions(ticket.text)
    if (positions === undefined) return this.#inferPresence(ticket, facts, jobs)
    return positions.some((position) => isToRun(position, facts)) ? 'present' : 'departed'
  }

  /** A worker that dies cannot report that its job is waiting again. */
  async isAbandoned(ticket: Ticket): Promise<boolean> {
    const positions = (await this.#findPositions(ticket.text)) ?? []
    return positions.length > 0 && positions.every(({ isAbandoned }) => isAbandoned)
  }

  /** For leaders that cannot search by ticket. */
  async #inferPresence(ticket: Ticket, facts: Facts, jobs: JobsTopic): Promise<Presence> {
    const { placement, report, failure } = facts
    if (hasFailedLast(facts)) return 'departed'

    // `retryFailed` has written the job at an unknown offset.
    const hasBacklog = jobs.ends.entries().some(([partition, end]) => (jobs.starts.get(partition) ?? 0) < end)
    if (failure !== undefined && hasBacklog) return 'undecided'

    if (placement?.id !== undefined && isInTopic(placement, jobs)) {
      const { pending, isRunning } = await askForJob({ context: this.#context, signal: this.#signal }, placement.id)
      if (pending !== undefined && readTicket(pending.headers)?.text === ticket.text) return 'present'
      if (!isRunning) return 'departed'
      if (report?.isActive) return 'present'
    }

    const { tickets, isComplete } = await this.#list()
    if (tickets.has(ticket.text)) return 'present'
    return isComplete ? 'departed' : 'undecided'
  }

  /** Omits the jobs that the offsets alone show to be in the queue. */
  async selectDoubtful<Job extends { readonly facts: Facts }>(all: readonly Job[]): Promise<Job[]> {
    const jobs = await this.#readOffsets()
    return all.filter(({ facts }) => jobs === undefined || !isAhead(facts, jobs))
  }

  /** Undefined for each ticket if a leader cannot search. */
  async #readPositions(tickets: string[]): Promise<(Position[] | undefined)[]> {
    const { cluster, layout } = this.#context
    const query = { groupId: layout.groupId, tickets }
    const reports = await this.#explain(findTickets(cluster, await this.#listPartitions(layout.topic), query))

    const found = reports?.flatMap(({ partition, unfinishedRecords }) =>
      unfinishedRecords.map(({ key, offset, isAcquired, deliveryCount }) => ({
        ticket: String(key),
        partition,
        offset,
        isAbandoned: deliveryCount > 0 && !isAcquired
      }))
    )
    const byTicket = found && Map.groupBy(found, ({ ticket }) => ticket)
    return tickets.map((ticket) => byTicket && (byTicket.get(ticket) ?? []))
  }

  async #readJobsTopic(): Promise<JobsTopic | undefined> {
    const { cluster, layout } = this.#context
    const options = { signal: this.#signal }
    const found = await findTopic(cluster, layout.topic)
    if (found === undefined) return undefined

    const { topicId, partitions } = found
    const query = { groupId: layout.groupId, limit: 0, isQueue: true, findsTickets: true }
    const asking = askLeaders(cluster, partitions, query, options)
    const reports = await this.#explain(asking).catch((error) => {
      if (!hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION)) throw error
    })
    const latest = partitions.map((partition) => ({ ...partition, spec: 'latest' as const }))
    const ends = await listOffsets(cluster, latest, options)
    return {
      topicId,
      starts: reports
        ? new Map(reports.values().map(({ partition, startOffset }) => [partition, startOffset]))
        : await this.#readApacheStarts(partitions),
      ends: new Map(ends.values().map(({ partition, offset }) => [partition, offset]))
    }
  }

  async #listPartitions(topic: string): Promise<TopicPartition[]> {
    const [{ partitions }] = (await describeTopics(this.#context.cluster, [topic], { signal: this.#signal })).values()
    return partitions.map(({ partition }) => ({ topic, partition }))
  }

  #explain<T>(call: Promise<T>): Promise<T> {
    const { topic, groupId } = this.#context.layout
    return explainDenial(this.#context, `Read on the topic ${topic}, and Describe on the group ${groupId}`, call)
  }

  /** Apache Kafka reports a start offset that is behind the last acknowledgement, but then reports no lag. */
  async #readApacheStarts(all: readonly TopicPartition[]): Promise<Map<number, number>> {
    const { cluster, layout } = this.#context
    const signal = this.#signal
    const queries = all.map(({ topic, partition }) => ({ topic, partition, spec: 'latest' as const }))
    const stable = await listOffsets(cluster, queries, { signal, isolationLevel: 'read_committed' })
    const { partitions } = await readProgress(this.#context, { signal })
    return new Map(
      partitions.map(({ partition, startOffset, waiting }) => {
        const endOffset = stable.get(partitionKey(layout.topic, partition))?.offset ?? 0
        return [partition, waiting === 0 ? Math.max(startOffset, endOffset) : startOffset]
      })
    )
  }

  /** A leader lists its delayed and unfinished jobs from one snapshot. Jobs move from there to the parked ones. */
  async #listTickets() {
    const signal = this.#signal
    const backlog = await readBacklog(this.#context, { limit: BACKLOG_LIMIT_MAX, signal }).catch((error) => {
      // Apache Kafka holds no jobs, so those before the group's start offset are finished or parked.
      if (!hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION)) throw error
    })
    const parked = await readParkedJobs(this.#context, BACKLOG_LIMIT_MAX, signal)

    const { delayedRecords = [], unfinishedRecords = [], delayed = 0, waiting = 0, acquired = 0 } = backlog ?? {}
    const jobs: { headers: readonly RecordHeader[] }[] = [...delayedRecords, ...unfinishedRecords, ...parked.records]
    return {
      tickets: new Set(jobs.map(({ headers }) => readTicket(headers)?.text)),
      isComplete: jobs.length >= delayed + waiting + acquired + parked.waiting + parked.acquired
    }
  }

  async #readErrors(tickets: string[]): Promise<(JobError | undefined)[]> {
    const { cluster, layout } = this.#context
    const failed = await findTopic(cluster, layout.failedTopic)
    if (failed === undefined) return tickets.map(() => undefined)

    const finding = findTickets(cluster, failed.partitions, { groupId: '', tickets })
    const reports = await explainDenial(this.#context, `Read on the topic ${layout.failedTopic}`, finding)
    const errors = new Map<string | undefined, JobError | undefined>(tickets.map((ticket) => [ticket, undefined]))
    for (const { key, headers } of reports?.flatMap((report) => report.unfinishedRecords) ?? []) {
      errors.set(
        String(key),
        readError((name) => headers.findLast((header) => header.key === name)?.value?.toString())
      )
    }

    for await (const { headers, error } of reports === undefined ? readDeadLetters(this.#context, this.#signal) : []) {
      const text = readTicket(headers)?.text
      if (errors.has(text)) errors.set(text, { name: error.name, message: error.message })
    }
    return tickets.map((ticket) => errors.get(ticket))
  }
}
