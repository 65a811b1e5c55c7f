import { syncBuiltinESMExports } from 'node:module'
import type { TestContext } from 'node:test'

export const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

export const systemError = (code: string, syscall?: string) => Object.assign(new Error(code), { code, syscall })

/** Replaces functions of one of Node's modules for a test, also where they are imported by name. */
export function replaceBuiltin(t: TestContext, module: object, functions: Record<string, unknown>): void {
  const real = Object.keys(functions).map((name) => [name, Reflect.get(module, name)])
  Object.assign(module, functions)
  syncBuiltinESMExports()
  t.after(() => {
    Object.assign(module, Object.fromEntries(real))
    // Mocked timers would otherwise stay in the imports of later tests.
    t.mock.timers.reset()
    syncBuiltinESMExports()
  })
}

/** Returns the function that lets time pass for the global timers and both clocks. */
export function fakeTime(t: TestContext): (ms: number) => Promise<void> {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  t.mock.method(performance, 'now', () => Date.now())
  t.after(() => {
    t.mock.timers.reset()
    syncBuiltinESMExports()
  })
  syncBuiltinESMExports()
  return (ms) => {
    t.mock.timers.tick(ms)
    return turn()
  }
}
