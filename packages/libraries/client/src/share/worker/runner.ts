// The interface between the worker and the program: the handler of a run, or the loop of a stream.

import type { Work } from '../../health/work-tracker.ts'
import type { ShareVerdict } from '../options.ts'
import type { Cancellation, Delivery } from './delivery.ts'
import type { GroupRules } from './group-rules.ts'

export type Outcome =
  | ShareVerdict
  /** The job stays locked until the program acknowledges it, or the worker exits. */
  | 'keep'
  /** The loop of a stream has exited at this job. */
  | 'abandon'
  | { readonly error: unknown }

export interface JobRunner {
  readonly concurrency: number
  /** False if no job can start after the stop. */
  readonly canDrain: boolean
  /** The longest time from a queue's stop until the signals of its jobs abort. */
  readonly graceMs?: number | undefined
  /** A rejection stops the worker with that error. */
  attempt(delivery: Delivery, cancellation: Cancellation, rules: GroupRules): Promise<Outcome>
  /** Lists what the worker is waiting for the program to finish. */
  unfinished(): Iterable<Work>
}

export function toWork(kind: string, { record: { topic, partition, offset }, job }: Delivery): Work {
  return { kind, topic, partition, offset, attempt: job.attempts + 1 }
}
