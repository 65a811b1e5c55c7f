import { sleep as sleepOrReject, type World } from '@odradek/world'

/** Resolves after `delayMs`, or at once when the signal is aborted. */
export const sleep = (world: Pick<World, 'timers'>, delayMs: number, signal?: AbortSignal): Promise<void> =>
  sleepOrReject(world, delayMs, signal).catch(() => undefined)

/** Resolves to false if the promise does not settle within the timeout. */
export async function endsWithin(
  world: Pick<World, 'timers'>,
  promise: Promise<unknown>,
  timeoutMs: number
): Promise<boolean> {
  const done = new AbortController()
  const hasEnded = promise.then(() => true)
  try {
    return await Promise.race([hasEnded, sleep(world, timeoutMs, done.signal).then(() => false)])
  } finally {
    done.abort()
  }
}
