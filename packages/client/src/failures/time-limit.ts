// The optional time limit of one attempt, for `consumer.run` and `queue.work`.
import type { World } from '@odradek/world'
import { linked } from '../network/retry.ts'

type Attempt<T> = (input: T, context: { readonly signal: AbortSignal; readonly attempt: number }) => unknown

export function withTimeLimit<T>(
  world: World,
  what: 'job' | 'handler',
  handler: Attempt<T>,
  timeoutMs = Infinity
): Attempt<T> {
  if (timeoutMs === Infinity) return handler

  return async (input, { signal, attempt }) => {
    const { controller, unlink } = linked(signal)
    const overdue = Promise.withResolvers<never>()
    const timer = world.timers.schedule(timeoutMs, () => {
      const error = new Error(`The ${what} took longer than its limit of ${timeoutMs} ms`)
      error.name = 'TimeoutError'

      // Reject before aborting, so that a handler that returns on abort does not count as successful.
      overdue.reject(error)
      controller.abort(error)
    })

    try {
      await Promise.race([overdue.promise, handler(input, { signal: controller.signal, attempt })])
    } finally {
      timer.cancel()
      unlink()
    }
  }
}
