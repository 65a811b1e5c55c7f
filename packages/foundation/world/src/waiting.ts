// Abortable waits, and waits with a timeout.
//
// All waits with the same signal share one listener. Adding a listener to an AbortSignal takes time in proportion to the
// listeners that it already has, so a listener for each call would make many concurrent calls quadratic.
import type { World } from './ports.ts'

interface SharedListener {
  readonly callbacks: Set<() => void>
  /** Does not use `this`, which is not the signal if the signal is built on an EventEmitter. */
  readonly dispatch: () => void
}

const listeners = new WeakMap<AbortSignal, SharedListener>()

function createListener(signal: AbortSignal): SharedListener {
  const callbacks = new Set<() => void>()
  const dispatch = (): void => {
    for (const callback of callbacks) callback()
  }
  const listener = { callbacks, dispatch }
  listeners.set(signal, listener)
  return listener
}

/** Calls back when the signal aborts, or immediately if it has. Returns a function that stops listening. */
export function onAbort(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (signal?.aborted) callback()
  if (signal === undefined || signal.aborted) return () => {}

  const { callbacks, dispatch } = listeners.get(signal) ?? createListener(signal)
  if (callbacks.size === 0) signal.addEventListener('abort', dispatch, { once: true })
  callbacks.add(callback)
  return () => {
    if (callbacks.delete(callback) && callbacks.size === 0) signal.removeEventListener('abort', dispatch)
  }
}

/** Rejects with the reason of the signal. */
export function sleep(world: Pick<World, 'timers'>, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) {
      reject(signal.reason)
      return
    }
    const unlisten = onAbort(signal, () => {
      timer.cancel()
      reject(signal?.reason)
    })
    const timer = world.timers.schedule(ms, () => {
      unlisten()
      resolve()
    })
  })
}

/** The promise, or the reason of the signal if it aborts first. The promise continues for its other callers. */
export function unlessAborted<T>(promise: Promise<T>, signal?: AbortSignal): Promise<T> {
  if (signal === undefined) return promise
  return new Promise((resolve, reject) => {
    const unlisten = onAbort(signal, () => reject(signal.reason))
    promise.then(unlisten, unlisten)
    promise.then(resolve, reject)
  })
}

/** Waits for the promise, but ends without an error when the signal aborts. */
export async function untilAborted(promise: Promise<unknown> | undefined, signal: AbortSignal): Promise<void> {
  if (promise === undefined) return
  const { promise: aborted, resolve } = Promise.withResolvers<void>()
  await Promise.race([promise, aborted]).finally(onAbort(signal, resolve))
}

/** Resolves to false if the promise has not settled within the timeout. Rejects if the promise does before that. */
export async function endsWithin(
  world: Pick<World, 'timers'>,
  promise: Promise<unknown>,
  timeoutMs: number
): Promise<boolean> {
  const { promise: over, resolve } = Promise.withResolvers<boolean>()
  const timer = world.timers.schedule(timeoutMs, () => resolve(false))
  try {
    return await Promise.race([promise.then(() => true), over])
  } finally {
    timer.cancel()
  }
}
