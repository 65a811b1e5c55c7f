// The format of a queue's failed-jobs topic, which clients list and brokers count. It has two kinds of record:
//
// - A dead letter is a copy of a failed job. A job has several if a worker died before it acknowledged the original,
//   or while it is being moved to the end of the topic, so that removed jobs behind it can be deleted.
// - A resolution record states that a job was retried, removed, or completed by another worker after all.
//
// A job is failed while it has a dead letter and no resolution record, in either order and in any partitions.
import { readJobId } from './job-ids.ts'
import { type JobName, parseJobName } from './job-order.ts'

export const RESOLUTION_HEADER = 'queue.resolved'
/** Has the attempt count of a job, which starts over when the failed job is retried. */
const RETRY_HEADER = 'queue.retry'
/** The first of the headers that a worker appends to the job's own. */
const FIRST_REPORT_HEADER = 'dlq.original.topic'
/** The last header of a moved dead letter, with the offset that it had at first. */
const MOVED_HEADER = 'dlq.moved.from'

interface Position {
  readonly partition: number
  readonly offset: number
}

interface FailedTopicRecord extends Position {
  readonly timestamp: number
  readonly value: unknown
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
}

export function classifyFailedRecord({ headers, value }: FailedTopicRecord): 'letter' | 'report' | 'resolution' {
  // An error report that did not fit into its dead letter is a separate record.
  if (headers.at(-1)?.key === 'dlq.report.only') return 'report'
  return value === null && headers.length === 1 && headers[0].key === RESOLUTION_HEADER ? 'resolution' : 'letter'
}

/**
 * The key with which a resolution record asks the leader to delete the job's dead letter. It has the topic's id, so that
 * a copy of the record in a mirror or a restore asks for nothing.
 */
export function toCleanupKey(action: 'retry' | 'remove', topicId: string): string {
  return `${action} ${topicId}`
}

/** A dead letter as it was before any move. */
function readUnmoved({ headers, offset }: FailedTopicRecord) {
  const last = headers.at(-1)
  const firstOffset = last?.key === MOVED_HEADER ? Number(String(last.value)) : Number.NaN
  return Number.isInteger(firstOffset)
    ? { headers: headers.slice(0, -1), firstOffset }
    : { headers, firstOffset: offset }
}

export function toMovedHeaders(letter: FailedTopicRecord): FailedTopicRecord['headers'] {
  const { headers, firstOffset } = readUnmoved(letter)
  return [...headers, { key: MOVED_HEADER, value: Buffer.from(String(firstOffset)) }]
}

export function parseFailedJob(record: FailedTopicRecord) {
  const { headers: all, firstOffset } = readUnmoved(record)
  const reportStart = all.findLastIndex(({ key }) => key === FIRST_REPORT_HEADER)
  const own = reportStart < 0 ? all : all.slice(0, reportStart)
  const report = all.slice(own.length)
  const readReport = (name: string) => report.findLast(({ key }) => key === name)?.value?.toString()
  const headers = own.filter(({ key }) => key !== RETRY_HEADER)

  const timestamp = Number(readReport('dlq.original.timestamp') ?? record.timestamp)
  const origin = [Number(readReport('dlq.original.partition')), Number(readReport('dlq.original.offset')), timestamp]
  // Workers in other languages may write a failed job without a report.
  const parts = origin.every(Number.isInteger) ? origin : ['failed', record.partition, firstOffset, record.timestamp]
  return { headers, readReport, id: parts.join('-'), timestamp, firstOffset }
}

/** Empty for a job without an id, a group or a batch. */
export function readFailedJobName({ headers }: Pick<FailedTopicRecord, 'headers'>): JobName {
  const name = readJobId(headers)
  return name === undefined ? {} : parseJobName(name)
}

/** The latest dead letter of a job. */
export interface FailedLetter extends Position {
  readonly id: string
  /** The offset before any move, by which lists are sorted. */
  readonly firstOffset: number
  /** Set only in an index with a listener. */
  readonly name: JobName | undefined
}

/** Learns of each change to the failed jobs of an index. A moved letter is deleted and added again. */
export interface FailedJobListener {
  add(letter: FailedLetter): void
  delete(letter: FailedLetter): void
}

/** Takes the committed records in log order, and keeps only ids and positions. */
export class FailedJobIndex {
  readonly #letters = new Map<string, FailedLetter>()
  /** The offset of each job's latest resolution record. */
  readonly #resolutions = new Map<string, number>()
  readonly #listener: FailedJobListener | undefined
  #failedCount = 0

  constructor(listener?: FailedJobListener) {
    this.#listener = listener
  }

  get entryCount(): number {
    return this.#letters.size + this.#resolutions.size
  }

  get failedCount(): number {
    return this.#failedCount
  }

  add(record: FailedTopicRecord): void {
    const { partition, offset, headers } = record
    const kind = classifyFailedRecord(record)
    if (kind === 'resolution') this.#replace(this.#resolutions, String(headers[0].value), offset)
    if (kind !== 'letter') return

    const { id, firstOffset } = parseFailedJob(record)
    const name = this.#listener && readFailedJobName(record)
    this.#replace(this.#letters, id, { id, partition, offset, firstOffset, name })
  }

  /** Undefined unless the job is failed. */
  find(id: string): FailedLetter | undefined {
    return this.#resolutions.has(id) ? undefined : this.#letters.get(id)
  }

  hasLetter(id: string): boolean {
    return this.#letters.has(id)
  }

  /** Oldest first. */
  listFailed(): FailedLetter[] {
    const failed = this.#letters.values().filter(({ id }) => !this.#resolutions.has(id))
    return failed.toArray().sort((a, b) => a.partition - b.partition || a.firstOffset - b.firstOffset)
  }

  /** True if the job is failed, and its latest dead letter is at this position. */
  isFailedAt(id: string, { partition, offset }: Position): boolean {
    const letter = this.find(id)
    return letter?.partition === partition && letter.offset === offset
  }

  // The remaining methods need an index of a single partition. `others` are the indexes of the other partitions.

  /** The failed jobs that prevent deleting the dead letter of a resolved one. */
  listBeforeResolved(others: readonly FailedJobIndex[] = []): FailedLetter[] {
    const letters = [...this.#letters.values()]
    const last = letters.findLastIndex(({ id }) => this.#isResolved(id, others))
    return letters.slice(0, last + 1).filter(({ id }) => !this.#isResolved(id, others))
  }

  /** Follows the log start offset. */
  forgetBefore(logStartOffset: number): void {
    for (const { id, offset } of this.#letters.values()) {
      if (offset >= logStartOffset) break
      this.#replace(this.#letters, id, undefined)
    }
    for (const [id, offset] of this.#resolutions) {
      if (offset >= logStartOffset) break
      this.#replace(this.#resolutions, id, undefined)
    }
  }

  /** Deleting the records before this offset changes no job's state. */
  findFirstNeededOffset(endOffset: number, others: readonly FailedJobIndex[] = []): number {
    let first = this.#letters.values().find(({ id }) => !this.#isResolved(id, others))?.offset ?? endOffset
    // A resolution record must stay as long as any dead letter of its job, or the job would be failed again.
    for (const [id, offset] of [...this.#resolutions].reverse()) {
      const isElsewhere = others.some((other) => other.#letters.has(id))
      if (isElsewhere || (this.#letters.get(id)?.offset ?? -1) >= first) first = Math.min(first, offset)
    }
    return first
  }

  #isResolved(id: string, others: readonly FailedJobIndex[]): boolean {
    return this.#resolutions.has(id) || others.some((other) => other.#resolutions.has(id))
  }

  #replace<T>(entries: Map<string, T>, id: string, entry: T | undefined): void {
    const before = this.find(id)
    // Deleting first keeps the map in log order.
    entries.delete(id)
    if (entry !== undefined) entries.set(id, entry)

    const after = this.find(id)
    this.#failedCount += Number(after !== undefined) - Number(before !== undefined)
    if (before !== undefined) this.#listener?.delete(before)
    if (after !== undefined) this.#listener?.add(after)
  }
}
