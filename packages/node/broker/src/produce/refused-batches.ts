// Keeps a producer's pipelined batches in order when one of them is refused with a retriable error.
//
// The log cannot do this alone, because it never saw the refused batch. It would accept the next batch of a producer
// that it does not know, and librdkafka would report both as delivered. For a known producer it would report a sequence
// error, after which librdkafka writes its pending batches twice. So the batches behind a refused one get the same
// error, as if its cause had lasted a little longer.
//
// Each connection has its own refusals, which end with it: on a new connection, a client begins with its oldest
// unacknowledged batch.
import {
  BatchLayout,
  decrementSequence,
  ErrorCode,
  errorByCode,
  readInt16,
  readInt32,
  readInt64
} from '@odradek/protocol'
import { type PartitionLog, RETRY_DISTANCE_MAX, type SequencedBatch } from '@odradek/storage'
import type { RequestContext } from '../request/handler.ts'

/** A refusal affects only this many later requests of its connection. Idempotent producers pipeline five. */
export const PIPELINE_REQUESTS_MAX = 100
/** For all connections together: about 15 MB with usual topic names. */
export const REFUSALS_MAX = 50_000
const SEQUENCES_KEPT = 10
const TOPIC_LENGTH_MAX = 249

/** A producer's latest refused batches for one partition. */
export interface Refusal {
  readonly producerEpoch: number
  /** The batches' first sequence numbers, in the order of their latest refusals. */
  readonly sequences: readonly number[]
  readonly errorCode: number
  /** The number of the connection's last request that this refusal can affect. */
  readonly lastRequest: number
}

export interface SentBatch extends SequencedBatch {
  /** The name or the id, as in the request. */
  readonly topic: string
  readonly partition: number
}

type Connection = Pick<RequestContext, 'connectionId' | 'connectionRequests' | 'isDisconnected'>

interface ConnectionRefusals {
  readonly byProducer: Map<string, Refusal>
  lastRequest: number
}

/**
 * True if the batch must get the error of `refusal`: the log lacks an earlier batch that was refused since this one last
 * was. If that refusal is older, the producer has seen it and has given the batch up, so the log reports a real gap.
 */
export function followsRefusal(
  { producerEpoch, baseSequence }: SequencedBatch,
  refusal: Refusal,
  { request, isStored }: { readonly request: number; readonly isStored: (sequence: number) => boolean }
): boolean {
  if (request > refusal.lastRequest || producerEpoch !== refusal.producerEpoch) return false
  const refusedSince = refusal.sequences.slice(refusal.sequences.indexOf(baseSequence) + 1)
  const isEarlier = (sequence: number): boolean => decrementSequence(baseSequence, sequence) < RETRY_DISTANCE_MAX
  return refusedSince.some((sequence) => isEarlier(sequence) && !isStored(sequence))
}

function withSequence(refusal: Refusal | undefined, { producerEpoch, baseSequence }: SequencedBatch): number[] {
  const earlier = refusal?.producerEpoch === producerEpoch ? refusal.sequences : []
  return [...earlier.filter((sequence) => sequence !== baseSequence), baseSequence].slice(-SEQUENCES_KEPT)
}

/** CORRUPT_MESSAGE concerns one batch alone, and librdkafka would not retry the others. */
const isPassing = (errorCode: number): boolean =>
  errorByCode(errorCode).retriable && errorCode !== ErrorCode.CORRUPT_MESSAGE

/** Returns undefined unless the records begin with a batch that has a producer id. They need not be valid. */
export function readSentBatch(topic: string, partition: number, records: Buffer | null): SentBatch | undefined {
  if (records === null || records.length < BatchLayout.records) return undefined
  const producerId = readInt64(records, BatchLayout.producerId)
  if (producerId < 0) return undefined
  return {
    topic,
    partition,
    producerId,
    producerEpoch: readInt16(records, BatchLayout.producerEpoch),
    baseSequence: readInt32(records, BatchLayout.baseSequence)
  }
}

const refusalKey = ({ producerId, partition, topic }: SentBatch): string => `${producerId} ${partition} ${topic}`

export class RefusedBatches {
  /** By connection id, in the order of their latest refusals. Empty on a healthy broker. */
  readonly #connections = new Map<string, ConnectionRefusals>()
  #size = 0

  get size(): number {
    return this.#size
  }

  /** Remembers the error of a batch, if its producer will retry it. */
  add(connection: Connection, batch: SentBatch | undefined, errorCode: number): void {
    if (batch === undefined || !isPassing(errorCode)) return
    if (connection.isDisconnected || batch.topic.length > TOPIC_LENGTH_MAX) return

    if (this.#size === REFUSALS_MAX) this.forget(this.#connections.keys().next().value as string)

    const { connectionId } = connection
    const lastRequest = connection.connectionRequests + PIPELINE_REQUESTS_MAX
    const refusals = this.#connections.get(connectionId) ?? { byProducer: new Map(), lastRequest }
    refusals.lastRequest = lastRequest
    this.#connections.delete(connectionId)
    this.#connections.set(connectionId, refusals)

    const { byProducer } = refusals
    const key = refusalKey(batch)
    const earlier = byProducer.get(key)
    if (earlier === undefined) this.#size++
    const sequences = withSequence(earlier, batch)
    byProducer.set(key, { producerEpoch: batch.producerEpoch, sequences, errorCode, lastRequest })
  }

  /** Returns the error of an earlier batch that the log lacks, or NONE if the log may judge this batch. */
  check(connection: Connection, batch: SentBatch | undefined, log: PartitionLog): number {
    if (this.#size === 0 || batch === undefined) return ErrorCode.NONE

    const { connectionId, connectionRequests: request } = connection
    const refusals = this.#connections.get(connectionId)
    if (refusals === undefined) return ErrorCode.NONE
    if (request > refusals.lastRequest) {
      this.forget(connectionId)
      return ErrorCode.NONE
    }

    const key = refusalKey(batch)
    const refusal = refusals.byProducer.get(key)
    if (refusal === undefined) return ErrorCode.NONE
    const isStored = (baseSequence: number): boolean => log.state.producers.hasPassed({ ...batch, baseSequence })
    if (!followsRefusal(batch, refusal, { request, isStored })) return ErrorCode.NONE

    // `lastRequest` stays, so that repeated errors alone cannot refuse a producer forever.
    refusals.byProducer.set(key, { ...refusal, sequences: withSequence(refusal, batch) })
    return refusal.errorCode
  }

  forget(connectionId: string): void {
    this.#size -= this.#connections.get(connectionId)?.byProducer.size ?? 0
    this.#connections.delete(connectionId)
  }
}
