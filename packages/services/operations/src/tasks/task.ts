// An administrative task is planned from the cluster's state, displayed, and then run step by step. It stores no state,
// so planning it again resumes it after an interruption.
import { OdradekError, samplePartitions, topicPartitionKey } from '@odradek/base'
import type { Admin, TopicPartition } from '@odradek/client'
import type { Move as PlannedMove } from '@odradek/placement'
import type { World } from '@odradek/world'

export type Move = Pick<PlannedMove, 'topic' | 'partition' | 'from' | 'to' | 'bytes'>

export interface TaskClients {
  readonly admin: Admin
  readonly world: Pick<World, 'clock' | 'network' | 'timers' | 'scheduler'>
}

export interface TaskProgress {
  readonly step: string
  /** From 0 to 1, for a step that copies. */
  readonly share?: number
  readonly leftMs?: number | undefined
  /** What the step waits for. */
  readonly obstacle?: string | undefined
}

export interface TaskOptions {
  /** Cancels the reassignments in progress. Completed ones are kept. */
  readonly signal: AbortSignal
  /** The replication limit per broker, in bytes per second. */
  readonly throttle?: number | undefined
  onProgress(progress: TaskProgress): void
}

export interface Step {
  readonly text: string
  run(options: TaskOptions): Promise<unknown>
}

export interface Task {
  readonly moves: readonly Move[]
  /** For a task that is run from an earlier plan: the plan, and the part of the cluster's state that it relies on. */
  readonly basis?: unknown
  readonly steps: readonly Step[]
  readonly warnings: readonly string[]
  /** What the operator should know about the outcome before the task runs. */
  readonly note?: string | undefined
  /** Describes the state after the last step. */
  readonly result: string
  /** Runs after the last step, even if that step failed or was cancelled. */
  cleanUp?(options: TaskOptions): Promise<void>
}

/** Rejects with the reason of the signal when it is cancelled. */
export async function runTask({ steps, cleanUp }: Task, options: TaskOptions): Promise<void> {
  try {
    for (const { text, run } of steps) {
      options.signal.throwIfAborted()
      options.onProgress({ step: text })
      await run(options)
    }
  } finally {
    await cleanUp?.(options)
  }
}

export const timeLeftMs = (share: number, elapsedMs: number): number | undefined =>
  share > 0 ? (elapsedMs * (1 - share)) / share : undefined

export function namePartitions(partitions: readonly TopicPartition[]): string {
  const named = samplePartitions(partitions.map(topicPartitionKey), 3)
  return named.join(', ') + (partitions.length > named.length ? ` and ${partitions.length - named.length} more` : '')
}

export function progressText(share: number, leftMs: number | undefined): string {
  const seconds = Math.ceil((leftMs ?? 0) / 1000)
  const left = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`
  return `${Math.floor(100 * share)}%${leftMs === undefined ? '' : `, ${left} left`}`
}

/**
 * Rethrows all errors except the given codes, such as those for a request that an earlier attempt already completed.
 */
export const ignoring =
  (...codes: readonly string[]) =>
  (error: unknown): void => {
    if (!(error instanceof OdradekError && codes.includes(error.code))) throw error
  }
