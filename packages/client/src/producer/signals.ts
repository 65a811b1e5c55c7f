// Shares one listener among all calls that wait with the same signal. Adding a listener to an AbortSignal takes time in
// proportion to the listeners that it already has, so a listener per record would make sending quadratic.

const callbacksBySignal = new WeakMap<AbortSignal, Set<() => void>>()

function dispatch(this: AbortSignal): void {
  for (const callback of callbacksBySignal.get(this) ?? []) callback()
}

/** Calls back when the signal aborts, or immediately if it has. Returns a function that stops listening. */
export function onAbort(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (signal?.aborted) callback()
  if (signal === undefined || signal.aborted) return () => {}

  const callbacks = callbacksBySignal.get(signal) ?? new Set()
  if (callbacks.size === 0) {
    callbacksBySignal.set(signal, callbacks)
    signal.addEventListener('abort', dispatch, { once: true })
  }
  callbacks.add(callback)
  return () => {
    if (callbacks.delete(callback) && callbacks.size === 0) signal.removeEventListener('abort', dispatch)
  }
}

/** Like `unlessAborted`, with the shared listener. */
export function cancellable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise
  return new Promise((resolve, reject) => {
    const unlisten = onAbort(signal, () => reject(signal.reason))
    promise.then(unlisten, unlisten)
    promise.then(resolve, reject)
  })
}
