// Finds out which jobs a failed `addMany` has stored, so that an import can continue. The producer reports each record.
import { KafkaError, type RecordMetadata } from '@odradek/client'
import { copyError, isNotDone, sleep, unlessAborted } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import type { JobRecord } from './new-jobs.ts'

export type JobOutcome = 'added' | 'not-done' | 'unknown'

export interface AddManyError extends KafkaError {
  /** What became of each job, in the order of the call. Absent in a transaction, and if the arguments were invalid. */
  readonly outcomes?: readonly JobOutcome[]
}

export interface AddProgress {
  /** The `sendBatch` calls that have stored a job, or may have. */
  writes: number
  /** One for each job, or none before the first write. */
  records: readonly JobRecord[]
  /** Each `sendBatch` call. A record without a delivery has not reached the producer. */
  readonly sends: { readonly records: readonly JobRecord[]; readonly deliveries: readonly Promise<RecordMetadata>[] }[]
}

/** The first rejection ends a write, while other records may still be on their way. Never rejects. */
export async function awaitDeliveries({ sends }: AddProgress, signal: AbortSignal | undefined): Promise<void> {
  await unlessAborted(Promise.allSettled(sends.flatMap(({ deliveries }) => deliveries)), signal).catch(() => {})
}

/** Returns the error with the outcome of each of `count` jobs. Any other thrown value stays unchanged. */
export async function withJobOutcomes(
  error: unknown,
  { world, progress, count }: { readonly world: World; readonly progress: AddProgress; readonly count: number }
): Promise<unknown> {
  if (!(error instanceof KafkaError)) return error
  if (count <= 1) return copyError(error, { outcomes: Array(count).fill(error.outcome) })

  const known = await readOutcomes(world, progress)
  const outcomes = Array.from({ length: count }, (_, at) => known.get(progress.records[at]) ?? 'not-done')
  // The check of the topic has failed after the write, so the topic may not keep the jobs.
  if (!outcomes.some((outcome) => outcome !== 'added')) outcomes.fill('unknown')
  if (outcomes.every((outcome) => outcome === 'not-done')) return copyError(error, { outcome: 'not-done', outcomes })

  const [added, unknown] = ['added', 'unknown'].map((kind) => outcomes.filter((outcome) => outcome === kind).length)
  const summary = `${added} of ${count} jobs were added${unknown > 0 ? `, and ${unknown} may be` : ''}: see outcomes`
  const message = `${error.message} (${summary})`
  return copyError(error, {
    message,
    stack: error.stack?.replace(error.message, () => message),
    outcome: 'unknown',
    outcomes
  })
}

/** A record that a full partition has rejected is sent again, so it can have several deliveries. */
async function readOutcomes(world: World, { sends }: AddProgress): Promise<Map<JobRecord, JobOutcome>> {
  const ofSends = sends.map(({ deliveries }) => {
    const outcomes = deliveries.map((): JobOutcome => 'unknown')
    for (const [at, delivery] of deliveries.entries()) {
      delivery.then(
        () => outcomes.fill('added', at, at + 1),
        (error) => isNotDone(error) && outcomes.fill('not-done', at, at + 1)
      )
    }
    return outcomes
  })
  // Only the deliveries that have settled report in this time.
  await sleep(world, 0)

  const known = new Map<JobRecord, JobOutcome>()
  for (const [index, { records }] of sends.entries()) {
    for (const [at, outcome] of ofSends[index].entries()) {
      if (outcome !== 'not-done') known.set(records[at], outcome)
    }
  }
  return known
}
