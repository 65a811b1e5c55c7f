// Validates all messages of one `send` or `sendBatch` before the native producer gets any of them.
//
// A broker rejects an oversized batch without reporting its limit, and splitting that batch would store the messages
// around an oversized one. The limit is therefore read from the topic's configuration. A cached limit only lets
// messages pass: a call is rejected only by a limit that was read for it.
import { type Admin, KafkaError } from '@odradek/client'
import { type CallPart, measureRecord, type RawRecord, singleBatchBytes } from '@odradek/client/internal'
import { type CompressionType, ErrorCode, RECORD_BATCH_OVERHEAD } from '@odradek/protocol'

/** kafkajs does not limit the size of a message; only the broker's limit applies. */
export const REQUEST_BYTES_MAX = 64 * 1024 * 1024
/** The default of max.message.bytes. */
const DEFAULT_LIMIT_BYTES = 1024 * 1024 + 12
/** Batches of this size are assumed to fit every topic. */
const SMALL_BYTES = 256
/** Smaller messages share batches with other calls, even if the limit is unknown. */
const LARGE_BYTES = 16 * 1024
const LOOKUP_TIMEOUT_MS = 2000

export interface TopicRecords {
  readonly topic: string
  readonly records: readonly RawRecord[]
}

export class SendCall {
  readonly lists: readonly TopicRecords[]
  readonly compression: CompressionType
  /** By topic and partition. Empty for a single message, which cannot be partly stored. */
  readonly #parts = new Map<string, Map<number, CallPart & { largestBytes: number }>>()

  /** Throws if a message is invalid. */
  constructor(lists: readonly TopicRecords[], compression: CompressionType) {
    this.lists = lists
    this.compression = compression
    if (lists.length === 1 && lists[0].records.length === 1) return
    for (const list of lists) this.#measure(list)
  }

  get parts(): (CallPart & { largestBytes: number })[] {
    return [...this.#parts.values()].flatMap((parts) => [...parts.values()])
  }

  /** Throws if one of the topic's messages exceeds the limit even in a batch of its own. */
  checkSizes(topic: string, limitBytes: number): void {
    for (const record of this.lists.flatMap((list) => (list.topic === topic ? list.records : []))) {
      if (withOverhead(measureRecord(record)) <= limitBytes) continue
      const bytes = singleBatchBytes(record, this.compression)
      if (bytes > limitBytes) throw tooLarge(topic, bytes, `its max.message.bytes of ${limitBytes}`)
    }
  }

  #measure({ topic, records }: TopicRecords): void {
    const parts = this.#parts.get(topic) ?? new Map<number, SendCall['parts'][number]>()
    this.#parts.set(topic, parts)
    for (const record of records) {
      const { partition } = record
      const sizeMax = measureRecord(record)
      if (sizeMax + RECORD_BATCH_OVERHEAD > REQUEST_BYTES_MAX) throw tooLarge(topic, sizeMax, 'the limit of 64 MiB')

      const part = parts.get(partition) ?? {
        topic,
        partition,
        count: 0,
        sizeMax: 0,
        largestBytes: 0,
        isIndivisible: false
      }
      if (part.count++ === 0) parts.set(partition, part)
      part.sizeMax += sizeMax
      part.largestBytes = Math.max(part.largestBytes, sizeMax)
    }
  }
}

/** The max.message.bytes of topics. A limit that cannot be read is Infinity. */
export class SizeLimits {
  readonly #maxAgeMs: number
  readonly #known = new Map<string, { readonly bytes: number; readonly untilMs: number }>()
  readonly #loading = new Map<string, Promise<number>>()

  constructor(maxAgeMs: number) {
    this.#maxAgeMs = maxAgeMs
  }

  /** Returns the checks for which the call has to wait, usually none. */
  check(call: SendCall, admin: Admin): Promise<void>[] {
    const doubtful = call.parts.filter(({ topic, largestBytes }) => withOverhead(largestBytes) > this.#cached(topic))
    const topics = new Set(doubtful.map(({ topic }) => topic))
    return [...topics].map(async (topic) => call.checkSizes(topic, await this.#load(topic, admin)))
  }

  /** Where the limit is unknown and a message may be too large, lets the broker judge the partition's messages together. */
  markIndivisible(call: SendCall): void {
    for (const part of call.parts) {
      const roomBytes = DEFAULT_LIMIT_BYTES - RECORD_BATCH_OVERHEAD
      const needsSplit = part.largestBytes <= roomBytes && part.sizeMax > roomBytes
      const isSuspect = part.count > 1 && part.largestBytes > LARGE_BYTES && !needsSplit
      part.isIndivisible =
        isSuspect && part.sizeMax < REQUEST_BYTES_MAX && this.#known.get(part.topic)?.bytes === Infinity
    }
  }

  clear(): void {
    this.#known.clear()
  }

  #cached(topic: string): number {
    const known = this.#known.get(topic)
    return known !== undefined && known.untilMs > Date.now() ? known.bytes : SMALL_BYTES
  }

  #load(topic: string, admin: Admin): Promise<number> {
    return this.#loading.getOrInsertComputed(topic, () =>
      this.#read(topic, admin).finally(() => this.#loading.delete(topic))
    )
  }

  async #read(topic: string, admin: Admin): Promise<number> {
    let bytes = Infinity
    let ageMs = this.#maxAgeMs
    try {
      const described = await admin.describeConfigs([{ type: 'TOPIC', name: topic }], { timeoutMs: LOOKUP_TIMEOUT_MS })
      const [config] = described.values()
      bytes = Number(config.entries.get('max.message.bytes')?.value) || Infinity
    } catch (error) {
      // The send itself reports an outage. A denial is not repeated, because brokers log each one.
      if (error instanceof KafkaError) ageMs = error.retriable ? 5 * LOOKUP_TIMEOUT_MS : Infinity
    }
    this.#known.set(topic, { bytes, untilMs: Date.now() + ageMs })
    return bytes
  }
}

/** Adds the batch header, and the amount by which a codec can enlarge incompressible data. */
function withOverhead(sizeMax: number): number {
  return RECORD_BATCH_OVERHEAD + sizeMax * 1.01 + 32
}

function tooLarge(topic: string, bytes: number, limit: string): KafkaError {
  const message = `A message of ${bytes} bytes for the topic ${topic} exceeds ${limit}, so no message of this call was sent`
  return new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, { message })
}
