// Types and helpers that the parts of a backlog report share.
import type { BacklogRecord } from '@odradek/protocol'
import { locate, type PartitionLog } from '@odradek/storage'

/** A snapshot of a log, taken for one report. */
export interface LogView {
  readonly log: PartitionLog
  readonly lastStableOffset: number
  /** True if the producer's batch at this offset belongs to an open transaction. */
  readonly isUndecided: (batch: { readonly producerId: number; readonly offset: number }) => boolean
  /** Yields to other requests. Rejects if the client has disconnected. */
  readonly pause: () => Promise<void>
}

export interface ListLimits {
  readonly limit: number
  readonly bytesMax: number
}

const RECORD_OVERHEAD_BYTES = 32

export function viewLog(log: PartitionLog, pause: LogView['pause']): LogView {
  const openFrom = new Map<number, number>()
  for (const { producerId, currentTxnFirstOffset } of log.activeProducers()) {
    if (currentTxnFirstOffset >= 0) openFrom.set(producerId, currentTxnFirstOffset)
  }

  return {
    log,
    lastStableOffset: log.lastStableOffset,
    isUndecided: ({ producerId, offset }) => offset >= (openFrom.get(producerId) ?? Number.POSITIVE_INFINITY),
    pause
  }
}

/** The size of the local log between its start and `endOffset`. */
export async function measureBytesBefore(log: PartitionLog, endOffset: number): Promise<number> {
  const { segments } = log.state
  const { logStartOffset, logEndOffset } = log
  const sizes = segments.map(async (segment, at) => {
    const segmentEnd = segments.at(at + 1)?.baseOffset ?? logEndOffset
    const findPosition = async (offset: number): Promise<number> => {
      if (offset <= segment.baseOffset) return 0
      return offset >= segmentEnd ? segment.size : (await locate(log, segment, offset)).position
    }
    return (await findPosition(endOffset)) - (await findPosition(logStartOffset))
  })
  return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0)
}

/** Collects records until one of the limits is reached. */
export class RecordList {
  readonly records: BacklogRecord[] = []
  readonly #limits: ListLimits
  #bytes = 0

  constructor(limits: ListLimits) {
    this.#limits = limits
  }

  get isFull(): boolean {
    return this.records.length >= this.#limits.limit || this.#bytes >= this.#limits.bytesMax
  }

  /** Copies the record, because the log only lends its buffers. */
  add(record: BacklogRecord): void {
    if (this.isFull) return

    const headers = record.headers.map(({ key, value }) => ({ key, value: copy(value) }))
    this.records.push({ ...record, key: copy(record.key), value: copy(record.value), headers })
    this.#bytes += listedBytes(record)
  }
}

/**
 * Returns the record limit that the list satisfies. This is lower than the requested limit if the list reached its byte
 * limit first.
 */
export function limitMet(records: readonly BacklogRecord[], count: number, { limit, bytesMax }: ListLimits): number {
  const isShort = records.length < Math.min(limit, count)
  const isFull = records.reduce((bytes, record) => bytes + listedBytes(record), 0) >= bytesMax
  return isShort && isFull ? records.length : limit
}

function listedBytes({ key, value, headers }: BacklogRecord): number {
  const ofHeaders = headers.reduce((bytes, header) => bytes + header.key.length + (header.value?.length ?? 0) + 2, 0)
  return RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0) + ofHeaders
}

function copy(bytes: Buffer | null): Buffer | null {
  return bytes === null ? null : Buffer.from(bytes)
}
