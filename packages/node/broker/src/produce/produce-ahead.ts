// Validates the batches of a Produce request before they are appended. gzip and zstd batches go to a codec thread. In
// the meantime, the event loop serves other clients, and the request's connection waits, which keeps its batches in
// order. The connection also waits for schema validation, and between the time slices in which the event loop validates
// the other compressed batches. A few kilobytes of such a batch can expand to 32 MB.
import {
  ErrorCode,
  isWorthValidatingAhead,
  type ValidatedRecords,
  validateAhead,
  validateAndAssign
} from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { RequestContext } from '../request/handler.ts'
import type { ProducedBatch } from './produce-records.ts'
import { checkProduceRecords, isCompressed } from './produce-records.ts'
import type { CheckedBatch, SchemaValidation } from './schema-validation.ts'

/** By their entry in the request. */
export type ValidatedBatches = ReadonlyMap<ProducedBatch['data'], CheckedBatch>

interface Validating {
  readonly world: World
  readonly schemaValidation: SchemaValidation
}

/** A batch that may take long on the event loop. */
interface CostlyBatch extends ProducedBatch {
  readonly records: Buffer
}

interface Progress {
  readonly context: RequestContext
  readonly results: Map<ProducedBatch['data'], CheckedBatch>
  /** The work of other threads and processes. */
  readonly jobs: Promise<unknown>[]
}

/** In a larger request, uncompressed batches take long too. */
const PLAIN_REQUEST_BYTES_MAX = 4 * 1024 ** 2

/** Returns undefined when all batches are left to their appends. */
export function validateBatchesAhead(
  broker: Validating,
  batches: readonly ProducedBatch[],
  context: RequestContext
): ValidatedBatches | Promise<ValidatedBatches> | undefined {
  const { codecThreads, clock } = broker.world
  const progress: Progress = { context, results: new Map(), jobs: [] }
  const { results, jobs } = progress
  const costly: CostlyBatch[] = []

  for (const { partition, data } of batches) {
    const { records } = data
    const { recordsConfig: config, name: topicPartition } = partition.log
    if (records === null) continue

    const hasRules = partition.log.config.schemaRules !== undefined
    if (hasRules || isCompressed(records) || context.frameBytes > PLAIN_REQUEST_BYTES_MAX)
      costly.push({ partition, data, records })

    // Offload the batch to a thread if that is worth the overhead.
    if (hasRules || codecThreads === undefined || !isWorthValidatingAhead(records, config)) continue
    const job = codecThreads.run(records.length, async (thread) => {
      // The append will be refused, and a queue of such jobs would delay the stop of the broker.
      if (partition.checkLeader() !== ErrorCode.NONE) return
      const startMs = clock.monotonicMs()
      const validated = await validateAhead(records, { config, now: context.now, topicPartition }, thread)
      context.addLaterWork(clock.monotonicMs() - startMs)
      if (validated !== undefined) results.set(data, { partition, validated })
    })
    if (job !== undefined) jobs.push(job)
  }

  // The costly batches that no thread has validated are validated here.
  const done =
    jobs.length === 0
      ? validateCostly(broker, costly, progress)
      : Promise.all(jobs.splice(0)).then(() => validateCostly(broker, costly, progress))
  if (done !== undefined) return done.then(() => results)
  return results.size === 0 ? undefined : results
}

/** A request with only cheap batches need not be validated ahead. */
export function isCheap({ log }: ProducedBatch['partition'], records: Buffer | null, context: RequestContext): boolean {
  if (context.frameBytes > PLAIN_REQUEST_BYTES_MAX) return false
  const hasWork = log.config.schemaRules !== undefined || log.recordsConfig.compressionType !== 'producer'
  return records === null || !(hasWork || isCompressed(records))
}

/** Returns undefined when nothing has to be awaited. */
function validateCostly(
  broker: Validating,
  costly: readonly CostlyBatch[],
  progress: Progress
): Promise<unknown> | undefined {
  const { context, results, jobs } = progress
  const isSingleWithoutRules = costly.length === 1 && costly[0].partition.log.config.schemaRules === undefined
  if (costly.length === 0 || isSingleWithoutRules) return undefined

  const { clock } = broker.world
  const betweenSlices = broker.world.scheduler.slices('validation')

  const validateFrom = (first: number): Promise<unknown> | undefined => {
    const startMs = clock.monotonicMs()
    let pause: Promise<void> | undefined
    let next = first
    for (; next < costly.length && pause === undefined; next++) {
      if (results.has(costly[next].data)) continue
      const validated = validateNow(broker, costly[next], progress)
      pause = betweenSlices()
      // An invalid batch is validated again when it is appended, so that the error has the correct offsets, unless that
      // would be slow.
      if (validated !== undefined && (validated.errorCode === ErrorCode.NONE || first > 0 || pause !== undefined))
        results.set(costly[next].data, { partition: costly[next].partition, validated })
    }

    if (first > 0) context.addLaterWork(clock.monotonicMs() - startMs)
    if (pause !== undefined) return pause.then(() => validateFrom(next))
    return jobs.length === 0 ? undefined : Promise.all(jobs)
  }
  return validateFrom(0)
}

/** Returns the result for a topic without schema validation. */
function validateNow(
  { schemaValidation }: Validating,
  batch: CostlyBatch,
  { context, results, jobs }: Progress
): ValidatedRecords | undefined {
  const { partition, data, records } = batch
  if (partition.checkLeader() !== ErrorCode.NONE) return undefined
  const { config, recordsConfig, name: topicPartition } = partition.log
  if (config.schemaRules !== undefined) {
    const checked = schemaValidation.check(batch, config.schemaRules, context)
    if (checked instanceof Promise) jobs.push(checked.then((result) => results.set(data, result)))
    else if (checked !== undefined) results.set(data, checked)
    return undefined
  }
  if (checkProduceRecords(records, context.apiVersion) !== undefined) return undefined
  return validateAndAssign({
    records,
    config: recordsConfig,
    topicPartition,
    now: context.now,
    origin: 'client',
    firstOffset: 0,
    partitionLeaderEpoch: 0
  })
}
