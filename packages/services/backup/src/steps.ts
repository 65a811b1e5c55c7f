import { atMost } from '@odradek/base'
import { describeFinding, type Finding, hasSeverity } from './findings/findings.ts'

export interface Reporter {
  /** Reports a problem that does not stop the command. */
  warn(message: string, finding?: Finding): void
  /** Reports information about the result that needs no action. */
  note?(message: string, finding: Finding): void
  /** `done` and `total` count offsets. */
  progress(step: string, counts: { readonly done: number; readonly total: number }): void
}

/** Prints the warnings and notes among the findings. The caller handles errors and gaps. */
export function report(reporter: Reporter, findings: readonly Finding[]): void {
  for (const finding of findings) {
    if (hasSeverity(finding, 'warning')) reporter.warn(describeFinding(finding), finding)
    if (hasSeverity(finding, 'note')) reporter.note?.(describeFinding(finding), finding)
  }
}

/** Each partition has a few chunks in memory. */
const PARTITION_CONCURRENCY = 4

export type Advance = (offsets: number) => void

/** Works on a few partitions at a time, and reports the progress. */
export async function runStep<T>(
  reporter: Reporter,
  { step, items, size }: { step: string; items: readonly T[]; size: (item: T) => number },
  work: (item: T, advance: Advance) => Promise<unknown>
): Promise<void> {
  const total = items.reduce((sum, item) => sum + Math.max(0, size(item)), 0)
  let done = 0
  await atMost(PARTITION_CONCURRENCY, items, async (item) => {
    let left = Math.max(0, size(item))
    const advance: Advance = (offsets) => {
      const counted = Math.min(left, offsets)
      left -= counted
      done += counted
      if (counted > 0) reporter.progress(step, { done, total })
    }
    await work(item, advance)
    advance(left)
  })
}

/** Suppresses the unhandled rejection of a promise that is awaited only after other work, which may fail first. */
export function suppressUnhandledRejection<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined)
  return promise
}

export const hasCode = (error: unknown, ...codes: string[]): boolean =>
  codes.includes((error as { code?: string } | undefined)?.code ?? '')
