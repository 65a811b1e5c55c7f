// Finds out from the replay topics whether an earlier replay may have sent a dead letter, when its progress is gone.
//
// A replay topic that still has all its records proves what was sent. One that has lost records, or that this client
// may not read, proves nothing, so every dead letter for it may have been sent. Each topic is read at most once.
import type { Admin } from '../admin/admin.ts'
import type { Consumer } from '../consumer/consumer.ts'
import { readRanges } from '../consumer/read-ranges.ts'
import { partitionKey } from '../types.ts'
import type { DeadLetter } from './copies.ts'

const ORIGIN_HEADERS = ['group.id', 'original.partition', 'original.offset', 'original.timestamp']

export class EarlierCopies {
  readonly #admin: Admin
  readonly #consumer: Consumer
  readonly #signal: AbortSignal | undefined
  readonly #origins = new Map<string, ReadonlySet<string> | 'unknown'>()

  /** The consumer has no committed offsets, and starts at the earliest one. */
  constructor(admin: Admin, consumer: Consumer, signal: AbortSignal | undefined) {
    this.#admin = admin
    this.#consumer = consumer
    this.#signal = signal
  }

  async mayInclude(copy: DeadLetter): Promise<boolean> {
    const origins = this.#origins.get(copy.topic) ?? (await this.#readOrigins(copy.topic).catch(explainFailure))
    this.#origins.set(copy.topic, origins)
    return origins === 'unknown' || origins.has(formatOrigin(copy))
  }

  async #readOrigins(topic: string): Promise<ReadonlySet<string> | 'unknown'> {
    const [consumer, signal] = [this.#consumer, this.#signal]
    const { values, errors } = await this.#admin.describeTopics([topic], { signal }).outcomes()
    for (const error of errors.values()) throw error
    const partitions = values.get(topic)?.partitions.map(({ partition }) => ({ topic, partition })) ?? []
    const ends = await consumer.endOffsets(partitions, { signal })

    const origins = new Set<string>()
    for (const each of partitions) {
      const end = ends.get(partitionKey(topic, each.partition)) ?? 0
      if (end === 0) continue

      let count = 0
      for await (const records of readRanges(consumer, [{ ...each, end }], { signal })) {
        for (const record of records) origins.add(formatOrigin(record))
        count += records.length
      }
      if (count < end) return 'unknown'
    }
    return origins
  }
}

function explainFailure(error: { readonly code?: string }): ReadonlySet<string> | 'unknown' {
  if (error.code === 'TOPIC_AUTHORIZATION_FAILED') return 'unknown'
  // The replay itself stops when it reaches a dead letter without a replay topic.
  if (error.code === 'UNKNOWN_TOPIC_OR_PARTITION' || error.code === 'INVALID_TOPIC_EXCEPTION') return new Set()
  throw error
}

function formatOrigin({ headers }: Pick<DeadLetter, 'headers'>): string {
  return ORIGIN_HEADERS.map((name) => headers.findLast(({ key }) => key === `retry.${name}`)?.value).join(' ')
}
