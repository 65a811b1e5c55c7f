// Removes the rejected records from a shared producer's batch, so that all others are resent together after one round
// trip, and keep their order. The HTTP service and queues use it.
import { ErrorCode, type KafkaRecord, RECORD_BATCH_OVERHEAD } from '@odradek/protocol'
import type { Clock } from '@odradek/world'
import type { KafkaError } from '../errors.ts'
import type { PartitionQueue } from './partition-queue.ts'
import { ProducerBatch } from './producer-batch.ts'
import type { Sharing } from './sharing.ts'

/** A topic's size limit can change, so a rejected size is remembered only for this long. */
const REFUSED_SIZE_AGE_MS = 1000

export function createSeparation(clock: Clock): NonNullable<Sharing['separate']> {
  /** The last record that was too large by itself. Brokers report neither such records nor their limit. */
  const tooLarge = new WeakMap<PartitionQueue, { readonly bytes: number; readonly untilMs: number }>()

  const separateTooLarge = (batch: ProducerBatch, error: KafkaError): ProducerBatch[] | undefined => {
    // A compressed record may be rejected for its decompressed size.
    if (batch.settings.compression !== 'none') return undefined
    if (batch.count === 1) {
      tooLarge.set(batch.queue, { bytes: batch.sizeInBytes, untilMs: clock.monotonicMs() + REFUSED_SIZE_AGE_MS })
      return undefined
    }

    const known = tooLarge.get(batch.queue)
    if (known === undefined || known.untilMs < clock.monotonicMs()) return undefined
    return separateRejected(batch, (record) =>
      buildPart(batch, [record]).sizeInBytes >= known.bytes ? error : undefined
    )
  }

  return (batch, error) => {
    switch (error.errorCode) {
      case ErrorCode.MESSAGE_TOO_LARGE:
      case ErrorCode.RECORD_LIST_TOO_LARGE:
        return separateTooLarge(batch, error)
      case ErrorCode.INVALID_RECORD:
      case ErrorCode.INVALID_TIMESTAMP:
        if (batch.count === 1) return undefined
        return separateRejected(batch, (_, index) => batch.recordErrors?.get(index)) ?? halve(batch)
      default:
        return undefined
    }
  }
}

/**
 * Splits a batch into a part with the valid records, if there are any, and a part with the rejected records. The
 * rejected part comes last, so that its failure leaves no sequence gap. Returns undefined if no record has an error.
 */
function separateRejected(
  batch: ProducerBatch,
  findError: (record: KafkaRecord, index: number) => KafkaError | undefined
): ProducerBatch[] | undefined {
  const records = batch.decode()
  const errors = records.map(findError)
  const kept = records.filter((_, index) => errors[index] === undefined)
  if (kept.length === records.length) return undefined

  const refused = buildPart(
    batch,
    records.filter((_, index) => errors[index] !== undefined)
  )
  refused.recordErrors = new Map(errors.filter((error) => error !== undefined).entries())

  let nextKept = 0
  let nextRefused = kept.length
  batch.indexesInParts = errors.map((error) => (error === undefined ? nextKept++ : nextRefused++))
  return kept.length === 0 ? [refused] : [buildPart(batch, kept), refused]
}

/** Bisects the batch to find the invalid record, if the broker does not identify it. */
function halve(batch: ProducerBatch): ProducerBatch[] {
  const records = batch.decode()
  const middle = records.length >> 1
  return [buildPart(batch, records.slice(0, middle)), buildPart(batch, records.slice(middle))]
}

function buildPart({ queue, createdMs, settings }: ProducerBatch, records: readonly KafkaRecord[]): ProducerBatch {
  const part = new ProducerBatch(queue, createdMs, settings, RECORD_BATCH_OVERHEAD)
  for (const { timestamp, key, value, headers } of records) part.append(timestamp, key, value, headers)
  return part
}
