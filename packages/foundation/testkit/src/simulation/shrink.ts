// Finds a minimal subset of a fault plan with which a run still fails (delta debugging). It removes halves first, then
// quarters, down to single faults.
import type { PlannedFault } from './fault-plan.ts'

const RUNS_MAX = 60

export interface ShrunkPlan {
  readonly plan: readonly PlannedFault[]
  /** The error of the last failed run. */
  readonly error: unknown
}

/** `run` rejects when the run fails. `error` is the failure with the whole plan. */
export async function shrinkPlan(
  whole: readonly PlannedFault[],
  run: (plan: readonly PlannedFault[]) => Promise<unknown>,
  error: unknown
): Promise<ShrunkPlan> {
  let shrunk: ShrunkPlan = { plan: whole, error }
  let runs = 0
  for (let size = Math.ceil(whole.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let start = 0; start < shrunk.plan.length && runs < RUNS_MAX; runs++) {
      const plan = shrunk.plan.toSpliced(start, size)
      const failure = await run(plan).then(
        () => undefined,
        (reason: unknown) => ({ reason })
      )
      if (failure === undefined) start += size
      else shrunk = { plan, error: failure.reason }
    }
  }
  return shrunk
}
