import { sleep as sleepOrReject, type World } from '@odradek/world'

/** Resolves after `delayMs`, or at once when the signal is aborted. */
export const sleep = (world: Pick<World, 'timers'>, delayMs: number, signal?: AbortSignal): Promise<void> =>
  sleepOrReject(world, delayMs, signal).catch(() => undefined)
