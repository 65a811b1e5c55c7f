// Executes a plan, then plans again: a run succeeds only if no change remains. It keeps no state, so the next run
// continues after a failure.
import { counted } from '@odradek/base'
import { exactBackoffMs, sleep } from '@odradek/world'
import { Refusal } from '../refusal.ts'
import type { TaskOptions } from '../tasks/task.ts'
import { formatProblems, type Problem } from './declarations.ts'
import { type Change, operational, Report, STAGES, type Step } from './plan/draft.ts'
import type { Plan } from './plan/plan.ts'
import type { SeenFiles } from './read/seen-files.ts'

export interface Consent {
  /** Allows changes that have `losses`. */
  readonly allowsLoss?: boolean
  readonly allowsDeletion?: boolean
}

export interface ExecuteOptions extends Consent, Partial<TaskOptions> {
  /** Stops the run after the current step, and cancels running reassignments. */
  readonly signal: AbortSignal
  /** The run fails if any of these files has changed since it was read. */
  readonly files?: SeenFiles
}

export interface Outcome {
  /** Descriptions of the completed actions, such as `create the topic orders`. */
  readonly done: readonly string[]
  /** Empty when the run has succeeded. */
  readonly failures: readonly Problem[]
  /** The declared connectors and tasks that are in a failed state, although all writes succeeded. */
  readonly faults: readonly Problem[]
  /** The remaining differences after a run with `onlyMissing`. */
  readonly differences: readonly Change[]
}

/** Brokers and workers get about 25 s in total to see the changes. */
const BACKOFF = { initialMs: 50, maxMs: 12_800 }
const RETRIES_MAX = 9
/** These stages follow a wait for confirmation, reassignments or propagation. */
const STAGES_AFTER_WAITS: readonly Step['stage'][] = ['schemas', 'partitions', 'passwords']

export const hasLosses = ({ changes }: Plan): boolean => changes.some(({ losses }) => losses.length > 0)

/** Throws if the plan has problems, or needs consent that was not given. */
export function requireExecutable(plan: Plan, { allowsLoss, allowsDeletion }: Consent): void {
  if (plan.problems.length > 0) throw new Refusal('CONFLICT', `${formatProblems(plan.problems)}\nNothing was changed.`)

  const deletions = plan.changes.filter(({ action }) => action === 'delete').length
  const lacking = [
    ...(deletions > 0 && !allowsDeletion ? [`--allow-delete for ${counted(deletions, 'deletion')}`] : []),
    ...(hasLosses(plan) && !allowsLoss ? ['--allow-loss for what is marked with !'] : [])
  ]
  if (lacking.length > 0)
    throw new Refusal('PROTECTED', `Nothing was changed. The plan needs ${lacking.join(', and ')}.`)
}

/** Throws only before the first write, as `requireExecutable` does. It stops at the first step that fails. */
export async function executePlan(plan: Plan, options: ExecuteOptions): Promise<Outcome> {
  requireExecutable(plan, options)
  const { signal, throttle, files, onProgress = () => {} } = options
  const report = new Report()
  let { differences, faults } = plan

  const run = async (stages: readonly Step['stage'][]): Promise<void> => {
    for (const stage of stages) {
      const checksFiles = report.failures.length === 0 && STAGES_AFTER_WAITS.includes(stage)
      const file = checksFiles ? await files?.findChanged() : undefined
      if (file !== undefined) report.failures.push({ place: { file }, text: 'it has changed since the plan was made' })

      for (const step of plan.steps.filter((each) => each.stage === stage)) {
        signal.throwIfAborted()
        if (report.failures.length === 0) await step.run(report, { signal, throttle, onProgress })
      }
    }
  }

  try {
    await run(STAGES.filter((stage) => stage !== 'passwords'))
    if (report.failures.length === 0 && plan.changes.length > 0) {
      const result = await awaitResult(plan, signal)
      differences = result.differences
      faults = result.faults
      report.failures.push(...result.problems, ...result.changes.map(describeRemainingChange))
    }
    await run(['passwords'])
  } catch (error) {
    const { message, code } =
      error === signal.reason ? { message: 'it was cancelled', code: undefined } : operational(error)
    report.failures.push({ place: { file: 'The run did not finish' }, text: message, code })
  }
  return { done: report.done, failures: report.failures, faults, differences }
}

async function awaitResult(plan: Plan, signal: AbortSignal): Promise<Plan> {
  // A connector with new settings shows its old failure until it has been restarted.
  const changed = plan.changes.filter(({ kind, action }) => kind === 'connector' && action === 'change')
  const mayRecover = ({ faults }: Plan) => faults.some((fault) => changed.some(({ name }) => name === fault.name))

  for (let retries = 0; retries < RETRIES_MAX; retries++) {
    const result = await plan.planAgain()
    if (result.changes.length + result.problems.length === 0 && !mayRecover(result)) return result

    await sleep(plan.world, exactBackoffMs(BACKOFF, retries), signal)
  }
  return await plan.planAgain()
}

function describeRemainingChange({ kind, name, place, action, details }: Change): Problem {
  const state = { create: 'is missing', change: `differs (${details.join('; ')})`, delete: 'exists' }[action]
  return { place, text: `the ${kind} ${name} ${state} after the run: somebody else may be changing it` }
}
