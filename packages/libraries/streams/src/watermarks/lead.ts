// How far a task has read its external input beyond the time that its pipeline has passed. These records keep windows
// open downstream, so limiting them bounds the state in a backlog.
import { OPTIONAL_PREFIX } from '../processor/observed-time.ts'

/** A task pauses its external input at this lead, in records. */
export const LEAD_MAX = 30_000
/** The `metadata` key with which a task that is about to pause asks all instances to commit sooner. */
export const AWAITED_TIME = `${OPTIONAL_PREFIX}awaited`
const STEP_RECORDS = 1000

/** The number of records that a task has taken from external topics, and the timestamp of the last one. */
interface ExternalInput {
  count: number
  time: number
}

export class Lead {
  readonly #steps: ExternalInput[] = [{ count: 0, time: -1 }]

  measure({ count, time }: ExternalInput, hasPassed: (time: number) => boolean): number {
    const steps = this.#steps
    if (count >= steps[steps.length - 1].count + STEP_RECORDS) steps.push({ count, time })
    steps.splice(
      0,
      Math.max(
        0,
        steps.findLastIndex((step) => hasPassed(step.time))
      )
    )
    return hasPassed(time) ? 0 : count - steps[0].count
  }
}
