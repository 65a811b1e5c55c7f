// The format of a queue's failed-jobs topic, which clients list and brokers count. It has two kinds of record:
//
// - A dead letter is a copy of a failed job. A job has several if a worker died before it acknowledged the original,
//   or while it is being moved to the end of the topic, so that removed jobs behind it can be deleted.
// - A resolution record states that a job was retried, removed, or completed by another worker after all.
//
// A job is failed while it has a dead letter and no resolution record, in either order.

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

/** Takes the committed records in log order, and keeps only ids and positions. */
export class FailedJobIndex {
  /** Only a moved dead letter has `firstOffset`. */
  readonly #letters = new Map<string, Position & { readonly firstOffset?: number }>()
  readonly #resolutions = new Map<string, Position>()

  get entryCount(): number {
    return this.#letters.size + this.#resolutions.size
  }

  get failedCount(): number {
    return this.#resolutions.keys().reduce((count, id) => count - Number(this.#letters.has(id)), this.#letters.size)
  }

  add(record: FailedTopicRecord): void {
    const { partition, offset, headers } = record
    const kind = classifyFailedRecord(record)
    if (kind === 'report') return

    const isResolution = kind === 'resolution'
    const { id, firstOffset } = isResolution
      ? { id: String(headers[0].value), firstOffset: offset }
      : parseFailedJob(record)
    const position = firstOffset === offset ? { partition, offset } : { partition, offset, firstOffset }
    const entries = isResolution ? this.#resolutions : this.#letters
    // Deleting first keeps the map in log order.
    entries.delete(id)
    entries.set(id, position)
  }

  /** The latest dead letter of each failed job, oldest first. */
  listFailed(): (Position & { readonly id: string })[] {
    const failed = [...this.#letters].filter(([id]) => !this.#resolutions.has(id)).map(([id, at]) => ({ id, ...at }))
    return failed.sort((a, b) => a.partition - b.partition || (a.firstOffset ?? a.offset) - (b.firstOffset ?? b.offset))
  }

  /** In a single partition, the failed jobs that prevent deleting a resolved one. `alsoResolved` count as resolved. */
  listBeforeResolved(alsoResolved: ReadonlySet<string>): (Position & { readonly id: string })[] {
    const isResolved = (id: string) => this.#resolutions.has(id) || alsoResolved.has(id)
    const letters = [...this.#letters]
    const last = letters.findLastIndex(([id]) => isResolved(id))
    return letters.slice(0, last + 1).flatMap(([id, at]) => (isResolved(id) ? [] : { id, ...at }))
  }

  /** True if the job is failed, and its latest dead letter is at this position. */
  isFailedAt(id: string, { partition, offset }: Position): boolean {
    const letter = this.#letters.get(id)
    return letter?.partition === partition && letter.offset === offset && !this.#resolutions.has(id)
  }

  /** Follows the log start offset of a single partition. */
  forgetBefore(logStartOffset: number): void {
    for (const entries of [this.#letters, this.#resolutions]) {
      for (const [id, { offset }] of entries) {
        if (offset >= logStartOffset) break
        entries.delete(id)
      }
    }
  }

  /** In a single partition, deleting the records before this offset changes no job's state. */
  findFirstNeededOffset(endOffset: number): number {
    let first = this.#letters.entries().find(([id]) => !this.#resolutions.has(id))?.[1].offset ?? endOffset
    // A resolution record must stay as long as a later dead letter of its job, or the job would be failed again.
    for (const [id, { offset }] of [...this.#resolutions].reverse()) {
      if ((this.#letters.get(id)?.offset ?? -1) >= first) first = Math.min(first, offset)
    }
    return first
  }
}
