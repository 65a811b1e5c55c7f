// The payloads of ExtensionTag.SHARE_LOCKS. Kafka's acknowledgements succeed or fail for a whole partition, and only at
// the leader that delivered the records. A lock request has its own result, and any leader can serve it.
import type { Uuid } from '@odradek/base'

export const LockAction = {
  /** Renews the lock, or reclaims it if no member holds the record. All other actions do this first. */
  HOLD: 0,
  /** The job is in backoff: it does not count towards the lock window, and losing it does not use a delivery. */
  WAIT: 1,
  /** Stores the delivery, so that it also counts under the next leader. */
  STORE: 2,
  ACCEPT: 3,
  /** This worker has failed the job. If another worker has not, that worker gets a head start. */
  OFFER: 4,
  /** Like OFFER, but the job is reserved for as long as such a worker keeps fetching. */
  OFFER_LAST_ATTEMPT: 5
} as const

/** A positive result means that the member holds the lock, and is the record's delivery count. */
export const LockResult = { NOT_HELD: 0, TRY_AGAIN: -1 } as const

export interface LockRequest {
  readonly topicId: Uuid
  readonly partition: number
  readonly offset: number
  /** The epoch of the record's batch. It distinguishes two records at one offset, before and after a truncation. */
  readonly leaderEpoch: number
  readonly action: number
  /** For an offer: the failed attempts of this record, which the broker reports to its next worker. */
  readonly attempts: number
}

export interface LockResults {
  /** The broker's clock, ms since 1970. */
  readonly nowMs: number
  /** In the order of the requests. */
  readonly results: readonly number[]
}

export const LOCK_REQUESTS_MAX = 5000
/** The topic id takes 16 bytes, and the other fields follow in their declared order. */
const REQUEST_BYTES = 37

export function encodeLockRequests(requests: readonly LockRequest[]): Buffer {
  const data = Buffer.alloc(REQUEST_BYTES * requests.length)
  for (const [index, request] of requests.entries()) {
    const at = REQUEST_BYTES * index
    data.write(request.topicId, at, 16, 'base64url')
    data.writeInt32BE(request.partition, at + 16)
    data.writeBigInt64BE(BigInt(request.offset), at + 20)
    data.writeInt32BE(request.leaderEpoch, at + 28)
    data.writeUInt8(request.action, at + 32)
    data.writeUInt32BE(request.attempts, at + 33)
  }
  return data
}

/** Undefined if the data is malformed, or has too many requests. */
export function decodeLockRequests(data: Buffer): LockRequest[] | undefined {
  const length = data.length / REQUEST_BYTES
  if (!Number.isInteger(length) || length > LOCK_REQUESTS_MAX) return undefined

  return Array.from({ length }, (_, index) => {
    const at = REQUEST_BYTES * index
    return {
      topicId: data.toString('base64url', at, at + 16),
      partition: data.readInt32BE(at + 16),
      offset: Number(data.readBigInt64BE(at + 20)),
      leaderEpoch: data.readInt32BE(at + 28),
      action: data.readUInt8(at + 32),
      attempts: data.readUInt32BE(at + 33)
    }
  })
}

export function encodeLockResults({ nowMs, results }: LockResults): Buffer {
  const data = Buffer.alloc(8 + 2 * results.length)
  data.writeBigInt64BE(BigInt(Math.floor(nowMs)))
  for (const [index, result] of results.entries()) data.writeInt16BE(result, 8 + 2 * index)
  return data
}

export function decodeLockResults(data: Buffer | undefined): LockResults | undefined {
  if (data === undefined || data.length < 8) return undefined

  const results = Array.from({ length: (data.length - 8) >> 1 }, (_, index) => data.readInt16BE(8 + 2 * index))
  return { nowMs: Number(data.readBigInt64BE()), results }
}
