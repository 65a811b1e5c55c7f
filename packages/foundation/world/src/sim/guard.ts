// Using real time, random numbers or timers in a simulation is a bug, so those globals throw while it runs. Uncaught
// errors bypass their usual listeners (the test runner) and fail the seed.

type Member = readonly [target: object, name: string]

/** Node can be built without Temporal. */
const TEMPORAL_CLOCKS = globalThis.Temporal
  ? ['instant', 'zonedDateTimeISO', 'plainDateTimeISO', 'plainDateISO', 'plainTimeISO']
  : []
const WALL_CLOCKS: readonly Member[] = [[Date, 'now'], ...TEMPORAL_CLOCKS.map((name): Member => [Temporal.Now, name])]
const GUARDED: readonly Member[] = [
  [Math, 'random'],
  [performance, 'now'],
  [globalThis, 'setTimeout'],
  [globalThis, 'setInterval'],
  [globalThis, 'setImmediate']
]

/** Returns the function that restores everything. */
export function forbidRealWorld({ allowsDateNow = false } = {}): () => void {
  const guarded = allowsDateNow ? GUARDED : [...WALL_CLOCKS, ...GUARDED]
  const undo = guarded.map(([target, name]) => {
    const before = Object.getOwnPropertyDescriptor(target, name)
    const real = Reflect.get(target, name)
    const forbidden = (...args: unknown[]): unknown => {
      const error = new Error(`${name} of the real world was called in a simulation: use the World`)
      // Node's own code may still be cleaning up after an earlier test, for example after its use of fetch.
      if (error.stack?.split('\n')[2]?.includes('node:internal/')) return Reflect.apply(real, target, args)
      throw error
    }
    Object.defineProperty(target, name, { value: forbidden, configurable: true, writable: true })
    return () => {
      // performance.now is inherited
      if (before === undefined) delete (target as Record<string, unknown>)[name]
      else Object.defineProperty(target, name, before)
    }
  })
  return () => {
    for (const restore of undo) restore()
  }
}

const FATAL_EVENTS = ['unhandledRejection', 'uncaughtException'] as const

/** Passes uncaught errors to `onError`. The returned function restores the previous listeners. */
export function takeUncaughtErrors(onError: (error: unknown) => void): () => void {
  const listener = (error: unknown): void => onError(error)
  const former = FATAL_EVENTS.map((event) => {
    const listeners = process.listeners(event as 'uncaughtException')
    process.removeAllListeners(event)
    process.on(event, listener)
    return { event, listeners }
  })
  return () => {
    for (const { event, listeners } of former) {
      process.removeListener(event, listener)
      for (const each of listeners) process.on(event as 'uncaughtException', each)
    }
  }
}
