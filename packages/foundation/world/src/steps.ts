// Long work as a generator. The work says where it may pause, and its caller decides whether it does.
import type { Pause } from './ports.ts'

/** Long work, which yields wherever its caller may pause. */
export type Steps<Result = void> = Generator<undefined, Result>

/** Calls `pause` between the steps. The first step runs immediately. */
export async function runInSlices<Result>(steps: Steps<Result>, pause: Pause): Promise<Result> {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done) return step.value
    const turn = pause()
    if (turn !== undefined) await turn
  }
}

export function runAtOnce<Result>(steps: Steps<Result>): Result {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done) return step.value
  }
}
