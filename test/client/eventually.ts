import { type Check, pauseAfterCheck } from '../../packages/foundation/testkit/src/eventually.ts'

// Brokers learn of changes a moment after the controller has made them: a check is tried until it holds.
export async function eventually<T>(check: Check<T>, timeoutMs = 60_000): Promise<T> {
  const startMs = performance.now()
  for (;;) {
    const checkStartMs = performance.now()
    try {
      return await check()
    } catch (error) {
      const nowMs = performance.now()
      // A feature that the broker lacks will not appear in a moment.
      if (nowMs - startMs > timeoutMs || (error as { code?: unknown }).code === 'UNSUPPORTED_VERSION') throw error

      await pauseAfterCheck({ waitedMs: nowMs - startMs, checkMs: nowMs - checkStartMs })
    }
  }
}
