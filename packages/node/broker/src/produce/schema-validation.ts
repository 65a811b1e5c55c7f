// Checks the batches of topics with schema validation before their append.
//
// A batch whose schema ids are all known passes at once. Any other goes to the `BatchChecker`, because the broker
// parses no schema. The request's connection waits meanwhile, which keeps the order of its batches. A batch without a
// verdict is refused with an error that producers retry. The batch is validated here and not by its log, so that it is
// decompressed only once.
import { FairShare, Lru, shorten } from '@odradek/base'
import type { SchemaRule } from '@odradek/config'
import {
  BatchLayout,
  decompress,
  decompressedBytesMax,
  ErrorCode,
  RecordBatch,
  RecordDecodeError,
  type RecordError,
  type ValidatedRecords,
  validateAndAssign
} from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { Partition } from '../replica/partition.ts'
import type { RequestContext } from '../request/handler.ts'
import { KnownSchemaIds } from './known-schema-ids.ts'
import { checkProduceRecords, type RecordsRefusal } from './produce-records.ts'

export interface BatchCheck {
  readonly topic: string
  readonly rules: readonly SchemaRule[]
  /** One valid batch, which may be compressed. */
  readonly batch: Uint8Array
  readonly decompressedBytesMax: number
}

export interface BatchVerdict {
  readonly recordErrors: readonly RecordError[]
  /** For each rule, the bytes of the ids that belong to their subject. */
  readonly acceptedIds: readonly (readonly Uint8Array[])[]
  /** The time that the records took to decode. */
  readonly workMs: number
}

export interface BatchChecker {
  /** Settles within a limited time; rejects when the registry gives no response. */
  check(request: BatchCheck): Promise<BatchVerdict>
  close(): Promise<void>
}

/** A result holds only for its partition, because a topic may be created again. */
export interface CheckedBatch {
  readonly partition: Partition
  readonly validated: ValidatedRecords
  readonly refusal?: RecordsRefusal
}

/** An id is looked up again after this time, so that a deleted schema stops being accepted. */
const TRUST_MS = 30_000
const KNOWN_IDS_MAX = 100_000
/** Together with the quarter that is reserved for other owners, this equals the checker's capacity. */
const WAITING_MAX = 8000
const DEFERRED_MAX = 100_000
/**
 * Longer than any batch is in flight. Entries must expire, because the rejected batch may have gone to another leader,
 * and a log forgets idle producers.
 */
const DEFERRED_MS = 5 * 60_000
const REASON_LENGTH_MAX = 500

/** Every client retries this error without new metadata. */
const retryLater = (reason: string): RecordsRefusal => ({
  errorCode: ErrorCode.NOT_ENOUGH_REPLICAS,
  message: `Unable to validate the records against their schemas: ${shorten(reason, REASON_LENGTH_MAX)}`
})

export class SchemaValidation {
  readonly #world: World
  readonly #checker: BatchChecker | undefined
  /** By the rules of a log, which are replaced with its settings. */
  #known = new WeakMap<readonly SchemaRule[], readonly KnownSchemaIds[]>()
  #knownCount = 0
  readonly #waiting = new FairShare(() => WAITING_MAX)
  /** The lowest sequence that a new producer has to send again, by partition, producer and epoch. */
  readonly #deferred = new Lru<string, { readonly sequence: number; readonly atMs: number }>(DEFERRED_MAX)

  constructor(world: World, checker: BatchChecker | undefined) {
    this.#world = world
    this.#checker = checker
  }

  async close(): Promise<void> {
    await this.#checker?.close()
  }

  /** Undefined for records that no log accepts. */
  check(
    { partition, records }: { partition: Partition; records: Buffer },
    rules: readonly SchemaRule[],
    context: RequestContext
  ): CheckedBatch | Promise<CheckedBatch> | undefined {
    if (checkProduceRecords(records, context.apiVersion) !== undefined) return undefined

    const { recordsConfig: config, name: topicPartition } = partition.log
    const bytesMax = decompressedBytesMax(config)
    const plain = records.length > config.maxMessageBytes ? undefined : plainRecords(records, bytesMax)
    const validated = validateAndAssign({
      records,
      config,
      topicPartition,
      now: context.now,
      origin: 'client',
      firstOffset: 0,
      partitionLeaderEpoch: 0,
      decompressed: plain
    })
    if (validated.errorCode !== ErrorCode.NONE) {
      const { errorCode, message, recordErrors } = validated
      return { partition, validated, refusal: { errorCode, message: message ?? undefined, recordErrors } }
    }

    // The registry is not asked while it has recently accepted every schema id of the batch.
    const known = this.#knownIds(rules)
    let oldestMs = Infinity
    for (const [index, ids] of known.entries()) {
      const acceptedAtMs = plain === undefined ? -Infinity : ids.oldestAcceptanceMs(plain)
      oldestMs = Math.min(oldestMs, rules[index].decodes && acceptedAtMs !== Infinity ? -Infinity : acceptedAtMs)
    }
    if (this.#world.clock.monotonicMs() - oldestMs < TRUST_MS) return { partition, validated }

    const request = { topic: partition.topic, rules, batch: validated.records, decompressedBytesMax: bytesMax }
    return this.#ask(request, { wasAccepted: oldestMs !== -Infinity, context }).then((refusal) => ({
      partition,
      validated,
      refusal
    }))
  }

  /**
   * Returns the reason to reject a batch, if any. `checked` is undefined if the leader or the topic config changed
   * while the request waited.
   */
  refusal(partition: Partition, records: Buffer, checked: CheckedBatch | undefined): RecordsRefusal | undefined {
    if (checked !== undefined && checked.validated.errorCode !== ErrorCode.NONE) return checked.refusal
    const refusal = checked === undefined ? retryLater('the partition has just changed') : checked.refusal
    if (refusal === undefined && this.#deferred.size === 0) return undefined

    const batch = records.length < BatchLayout.records ? undefined : new RecordBatch(records, 0)
    if (batch === undefined || batch.producerId < 0) return refusal

    const { producers } = partition.log.state
    // The log never appends these sequence numbers again, whatever the registry says now.
    if ((producers.findDuplicate(batch) ?? producers.locateForgotten(batch)) !== undefined) return undefined

    const key = `${partition.log.name} ${batch.producerId} ${batch.producerEpoch}`
    const nowMs = this.#world.clock.monotonicMs()
    const deferred = this.#deferred.get(key)
    const lowest = deferred !== undefined && nowMs - deferred.atMs < DEFERRED_MS ? deferred.sequence : Infinity
    // A log accepts any sequence number from an unknown producer, so a later batch could overtake a batch that is being
    // retried.
    const isNew = (producers.entry(batch.producerId)?.batches.length ?? 0) === 0
    if (isNew && batch.baseSequence > lowest) return retryLater('an earlier batch of the producer has to come first')

    this.#deferred.delete(key)
    if (!isNew || refusal?.errorCode !== ErrorCode.NOT_ENOUGH_REPLICAS) return refusal
    this.#deferred.set(key, { sequence: batch.baseSequence, atMs: nowMs })
    return refusal
  }

  async #ask(
    request: BatchCheck,
    { wasAccepted, context }: { wasAccepted: boolean; context: RequestContext }
  ): Promise<RecordsRefusal | undefined> {
    if (this.#checker === undefined) return retryLater('this broker has no access to a schema registry')

    const { owner } = context.identity
    if (!this.#waiting.hasRoom(owner, 1)) return retryLater('too many batches are waiting')
    this.#waiting.add(owner, 1)

    let verdict: BatchVerdict
    try {
      verdict = await this.#checker.check(request)
    } catch (error) {
      if (!wasAccepted) return retryLater((error as Error).message)
      // Schema ids that the registry has accepted stay valid while the registry is unavailable.
      for (const ids of this.#knownIds(request.rules)) ids.renew(this.#world.clock.monotonicMs())
      return undefined
    } finally {
      this.#waiting.add(owner, -1)
    }

    context.addLaterWork(verdict.workMs)
    this.#remember(request.rules, verdict)

    const { recordErrors } = verdict
    if (recordErrors.length === 0) return undefined
    const [{ batchIndex, message }] = recordErrors
    return {
      errorCode: ErrorCode.INVALID_RECORD,
      message: `Record ${batchIndex} of the batch failed schema validation: ${message}`,
      recordErrors
    }
  }

  #remember(rules: readonly SchemaRule[], { acceptedIds, recordErrors }: BatchVerdict): void {
    if (this.#knownCount > KNOWN_IDS_MAX) {
      this.#known = new WeakMap()
      this.#knownCount = 0
    }
    const nowMs = this.#world.clock.monotonicMs()
    for (const [index, ids] of this.#knownIds(rules).entries()) {
      this.#knownCount -= ids.size
      // An id that was just rejected must not count as accepted during a later registry outage.
      if (recordErrors.length > 0) ids.forgetBefore(nowMs - TRUST_MS)
      for (const id of acceptedIds[index]) ids.add(id, nowMs)
      this.#knownCount += ids.size
    }
  }

  #knownIds(rules: readonly SchemaRule[]): readonly KnownSchemaIds[] {
    let known = this.#known.get(rules)
    if (known === undefined) {
      known = rules.map(({ part }) => new KnownSchemaIds(part))
      this.#known.set(rules, known)
    }
    return known
  }
}

/** Undefined for a corrupt batch. Batch validation reports the corruption. */
function plainRecords(records: Buffer, outputBytesMax: number): Buffer | undefined {
  if (records.length < BatchLayout.records) return undefined
  const batch = new RecordBatch(records, 0)
  try {
    return decompress(batch.compression, records.subarray(BatchLayout.records, batch.end), { outputBytesMax })
  } catch (error) {
    if (error instanceof RecordDecodeError) return undefined
    throw error
  }
}
