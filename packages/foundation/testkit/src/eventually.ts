import { setTimeout } from 'node:timers/promises'

const PAUSE_MS_MIN = 20
const PAUSE_MS_MAX = 1000
const QUICK_CHECK_PAUSE_MS_MAX = 250

/** A check fails by throwing. One that returns a boolean would pass with `false`, so it does not compile. */
export type Check<T> = (() => Promise<T> | T) &
  (unknown extends T ? unknown : [Extract<T, boolean>] extends [never] ? unknown : 'throw instead')

/** Tries a check until it holds, because brokers learn of a change a moment after the controller has made it. */
export async function eventually<T>(check: Check<T>, timeoutMs = 30_000): Promise<T> {
  const startMs = performance.now()
  for (;;) {
    const checkStartMs = performance.now()
    try {
      const value = await check()
      // A condition that is merely returned would otherwise pass at once.
      if (value === false) throw new Error('the condition is false')
      return value
    } catch (error) {
      const nowMs = performance.now()
      if (nowMs - startMs > timeoutMs) throw error

      await pauseAfterCheck({ waitedMs: nowMs - startMs, checkMs: nowMs - checkStartMs })
    }
  }
}

/**
 * The pause grows with the wait, by a twentieth of it. During a long wait it also lasts as long as the check took,
 * because a check that starts a command would otherwise use a core.
 */
export function pauseAfterCheck({ waitedMs, checkMs }: { waitedMs: number; checkMs: number }): Promise<void> {
  const quickCheckPauseMs = Math.min(waitedMs / 20, QUICK_CHECK_PAUSE_MS_MAX)
  const slowCheckPauseMs = Math.min(checkMs, waitedMs / 4, PAUSE_MS_MAX)
  return setTimeout(Math.max(quickCheckPauseMs, slowCheckPauseMs, PAUSE_MS_MIN))
}
