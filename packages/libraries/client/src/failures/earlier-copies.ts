// Finds out from the replay topics whether an earlier replay may have sent a dead letter, when its progress is gone.
//
// A replay topic that still has all its records proves what was sent. One that has lost records, or that this client
// may not read, proves nothing, so every dead letter for it may have been sent. Each topic is read at most once.
import type { World } from '@odradek/world'
import type { Admin } from '../admin/admin.ts'
import type { Consumer } from '../consumer/consumer.ts'
import type { ConsumerRecord } from '../consumer/record.ts'
import { timedOut } from '../errors.ts'
import { partitionKey, type TopicPartition } from '../types.ts'
import type { DeadLetter } from './copies.ts'

export interface Reading {
  readonly consumer: Consumer
  readonly clock: World['clock']
  readonly signal: AbortSignal | undefined
}

const STALL_MS = 60_000
const ORIGIN_HEADERS = ['group.id', 'original.partition', 'original.offset', 'original.timestamp']

/** Reads from the consumer's position to `end`. A batch covers the offsets from `from` to before `to`. */
export async function* readBatches(
  { consumer, clock, signal }: Reading,
  partition: TopicPartition,
  end: number
): AsyncGenerator<{ records: ConsumerRecord[]; from: number; to: number }> {
  consumer.assign([partition])
  let from = await consumer.position(partition, { signal })
  for (let deadlineMs = clock.monotonicMs() + STALL_MS; from < end; ) {
    const records = (await consumer.poll({ timeoutMs: 100, signal })).toArray().filter(({ offset }) => offset < end)
    const to = Math.min(end, await consumer.position(partition, { signal }))
    if (to === from) {
      if (clock.monotonicMs() < deadlineMs) continue
      throw timedOut(`Reading the dead letters of ${partitionKey(partition.topic, partition.partition)}`, STALL_MS)
    }

    yield { records, from, to }
    from = to
    deadlineMs = clock.monotonicMs() + STALL_MS
  }
}

export class EarlierCopies {
  readonly #admin: Admin
  readonly #reading: Reading
  readonly #origins = new Map<string, ReadonlySet<string> | 'unknown'>()

  /** The consumer has no committed offsets, and starts at the earliest one. */
  constructor(admin: Admin, reading: Reading) {
    this.#admin = admin
    this.#reading = reading
  }

  async mayInclude(copy: DeadLetter): Promise<boolean> {
    const origins = this.#origins.get(copy.topic) ?? (await this.#readOrigins(copy.topic).catch(explainFailure))
    this.#origins.set(copy.topic, origins)
    return origins === 'unknown' || origins.has(formatOrigin(copy))
  }

  async #readOrigins(topic: string): Promise<ReadonlySet<string> | 'unknown'> {
    const { consumer, signal } = this.#reading
    const { values, errors } = await this.#admin.describeTopics([topic], { signal }).outcomes()
    for (const error of errors.values()) throw error
    const partitions = values.get(topic)?.partitions.map(({ partition }) => ({ topic, partition })) ?? []
    const ends = await consumer.endOffsets(partitions, { signal })

    const origins = new Set<string>()
    for (const each of partitions) {
      const end = ends.get(partitionKey(topic, each.partition)) ?? 0
      if (end === 0) continue

      let count = 0
      for await (const { records } of readBatches(this.#reading, each, end)) {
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
