// The error by which a queue's handler postpones its job.
import type { DurationInput, InMs } from '@odradek/base'
import { describeType, invalidConfig, quoted, readDuration } from '../options.ts'

export interface RetryLaterOptions {
  /** The time in ms until the job runs again: above 0, and at most a year. */
  readonly afterMs: DurationInput
  /** If true, no other job of the queue starts during that time either. Default false. */
  readonly pauseQueue?: boolean | undefined
  /** If true, the same holds only for the jobs of this job's `group`, if it has one. Default false. */
  readonly pauseGroup?: boolean | undefined
}

/** A larger value is probably a point in time. */
const AFTER_MS_MAX = 366 * 86_400_000

/** Throw this from the handler of `queue.work()` to run the job again later, without using an attempt. */
export class RetryLater extends Error {
  override name = 'RetryLater'
  readonly afterMs: number
  readonly pauseQueue: boolean
  readonly pauseGroup: boolean

  /** Throws INVALID_CONFIG for a bad value, which a handler then fails with as with any other error. */
  constructor(options: RetryLaterOptions) {
    const { afterMs, pauseQueue = false, pauseGroup = false } = checkOptions(options)
    super(`The job is postponed for ${afterMs} ms`)
    this.afterMs = afterMs
    this.pauseQueue = pauseQueue
    this.pauseGroup = pauseGroup
  }
}

function checkOptions(options: RetryLaterOptions): InMs<RetryLaterOptions> {
  if (typeof options !== 'object' || options === null) {
    throw invalidConfig(`RetryLater takes { afterMs, pauseQueue, pauseGroup }, not ${describeType(options)}`)
  }

  const { afterMs: given, pauseQueue = false, pauseGroup = false, ...others } = options
  // A wrong header value is not an object, and gets its own advice below.
  const afterMs = typeof given === 'object' && given !== null ? readDuration('afterMs of RetryLater', given) : given
  const unknown = Object.keys(others).at(0)
  if (unknown !== undefined)
    throw invalidConfig(`RetryLater has no option ${unknown}: use afterMs, pauseQueue and pauseGroup`)

  // With 0, a job would call the service in a tight loop, and never run out of attempts.
  if (typeof afterMs !== 'number' || !(afterMs > 0 && afterMs <= AFTER_MS_MAX)) {
    throw invalidConfig(
      `afterMs of RetryLater must be a number of ms above 0 and at most a year, not ${quoted(afterMs)}. If it comes from a Retry-After header, which may be missing or a date, give a default: (Number(header) || 30) * 1000`
    )
  }
  if (typeof pauseQueue !== 'boolean') throw invalidConfig(`pauseQueue must be a boolean, not ${quoted(pauseQueue)}`)
  if (typeof pauseGroup !== 'boolean') throw invalidConfig(`pauseGroup must be a boolean, not ${quoted(pauseGroup)}`)
  return { afterMs, pauseQueue, pauseGroup }
}
