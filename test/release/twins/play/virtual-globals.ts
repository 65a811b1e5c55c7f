// Runs the kafkajs adapter in a simulation. It has no option for a `world`, and uses Node's own timers and clocks.
import { registerHooks, syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers/promises'
import type { Simulation } from '@odradek/world/sim'

/** The `world` of each client id that an adapter uses. */
export const adapterWorlds = new Map<string, unknown>()

/** Gives the adapter of every release a native client that takes its `world` from `adapterWorlds`. */
export function redirectAdapterClients(): void {
  registerHooks({
    resolve(specifier, context, next) {
      const resolved = next(specifier, context)
      if (specifier !== '@odradek/client' || !context.parentURL?.includes('/packages/kafkajs/src/')) return resolved

      const source = `
        import { Kafka as Native } from ${JSON.stringify(resolved.url)}
        import { adapterWorlds } from ${JSON.stringify(import.meta.url)}
        export * from ${JSON.stringify(resolved.url)}
        export class Kafka extends Native {
          constructor({ logger, ...options }) {
            super({ ...options, world: adapterWorlds.get(options.clientId) })
          }
        }`
      return { url: `data:text/javascript,${encodeURIComponent(source)}`, shortCircuit: true }
    }
  })
}

export function useVirtualGlobals(sim: Simulation): Disposable {
  const stack = new DisposableStack()
  const replace = (owner: object, name: string, value: unknown) => {
    const real = Reflect.get(owner, name)
    Reflect.set(owner, name, value)
    stack.defer(() => Reflect.set(owner, name, real))
  }
  const schedule = (callback: (value: unknown) => void, ms = 0, value?: unknown) => {
    const timer = { isCleared: false, ref: () => timer, unref: () => timer }
    sim.at(ms, 'setTimeout', () => timer.isCleared || callback(value))
    return timer
  }
  const prng = sim.prng.fork('Math.random')

  stack.defer(syncBuiltinESMExports)
  stack.defer(() => adapterWorlds.clear())
  replace(globalThis, 'setTimeout', schedule)
  replace(globalThis, 'clearTimeout', (timer?: object) => timer && Object.assign(timer, { isCleared: true }))
  replace(timers, 'setTimeout', (ms: number) => new Promise((resolve) => schedule(resolve, ms)))
  replace(Date, 'now', () => sim.wallMs)
  replace(performance, 'now', () => sim.nowMs)
  replace(Math, 'random', () => prng.float())
  syncBuiltinESMExports()
  return stack
}
