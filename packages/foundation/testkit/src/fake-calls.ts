// Fake client calls in virtual time. Each call takes one millisecond and takes effect when it completes, so a missing
// `await` shows in the trace. A test can fail or block any call by name.
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { sleep, unlessAborted, type World } from '@odradek/world'
import { VirtualWorld } from './virtual-world.ts'

const WAIT_MS_MAX = 600_000

interface Call {
  readonly name: string
  readonly args: readonly unknown[]
  /** The calls that were in flight when this call started. */
  readonly beside: readonly Call[]
}

type Effect = (...args: never[]) => unknown

/** Lets promise chains of any length settle before the time advances. */
class PatientWorld extends VirtualWorld {
  constructor() {
    super()
    this.timers.defer = (callback) => void this.timers.schedule(0, callback)
  }

  override settle(): Promise<void> {
    return setImmediate()
  }
}

export class FakeCalls {
  /** It has no disk and no network. */
  readonly world = new PatientWorld() as VirtualWorld & World
  readonly #pending = new Set<Call>()
  readonly #failures = new Map<string, { readonly error: unknown; times: number }>()
  readonly #holds = new Map<string, Promise<void>>()
  readonly #delaysMs = new Map<string, number>()
  #calls: Call[] = []

  get nowMs(): number {
    return this.world.clock.monotonicMs()
  }

  /** An object with an async method for each effect. Its calls are named `prefix.method`. */
  client(prefix: string, effects: Record<string, Effect>): Record<string, (...args: unknown[]) => Promise<never>> {
    return Object.fromEntries(
      Object.entries(effects).map(([name, effect]) => [name, this.method(`${prefix}.${name}`, effect)])
    )
  }

  /** As with the admin client, the result is also that of `outcomes()`. */
  method(name: string, effect: Effect = () => {}): (...args: unknown[]) => Promise<never> {
    return (...args) => {
      const result = this.#run(this.#begin(name, args), effect)
      return Object.assign(result, { outcomes: () => result })
    }
  }

  /** A synchronous call. */
  note(name: string, ...args: unknown[]): void {
    this.#begin(name, args)
    this.#throwIfFailing(name)
  }

  fail(name: string, error: unknown = new Error(`${name} fails`), times = 1): void {
    this.#failures.set(name, { error, times })
  }

  slow(name: string, delayMs: number): void {
    this.#delaysMs.set(name, delayMs)
  }

  /** Calls of this name wait for the returned function, or for the `signal` among their options. */
  hold(name: string): () => void {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#holds.set(name, promise)
    return resolve
  }

  /** The names of the matching calls in their order. `&` marks one that began before another of them had ended. */
  trace(pattern = /./): string[] {
    const matches = ({ name }: Call): boolean => pattern.test(name)
    return this.#calls.filter(matches).map(({ name, beside }) => (beside.some(matches) ? `&${name}` : name))
  }

  /** One argument of each call of this name. */
  args<T = unknown>(name: string, index = 0): T[] {
    return this.#calls.filter((call) => call.name === name).map(({ args }) => args[index] as T)
  }

  count(name: string): number {
    return this.args(name).length
  }

  clear(): void {
    this.#calls = []
  }

  pass(ms: number): Promise<void> {
    return this.world.advance(ms)
  }

  /** The steps grow with the wait, so up to an eighth more time may pass. */
  async until(isReached: () => unknown): Promise<void> {
    await this.world.settle()
    for (const startMs = this.nowMs; !isReached(); await this.pass(1 + Math.floor((this.nowMs - startMs) / 8)))
      assert.ok(this.nowMs - startMs < WAIT_MS_MAX, `never: ${isReached}`)
  }

  /** Advances time until the promise settles, and records that in the trace as `done`. */
  async complete<T>(promise: Promise<T>): Promise<T> {
    let done: Call | undefined
    const onSettled = (): void => {
      done = this.#begin('done', [])
    }
    promise.then(onSettled, onSettled)
    await this.until(() => done)
    return promise
  }

  #begin(name: string, args: readonly unknown[]): Call {
    const call = { name, args, beside: [...this.#pending] }
    this.#calls.push(call)
    return call
  }

  async #run(call: Call, effect: Effect): Promise<never> {
    const hold = this.#holds.get(call.name)
    this.#pending.add(call)
    try {
      await sleep(this.world, this.#delaysMs.get(call.name) ?? 1)
      if (hold !== undefined) await unlessAborted(hold, Object(call.args.at(-1)).signal)
      this.#throwIfFailing(call.name)
      return (await effect(...(call.args as never[]))) as never
    } finally {
      this.#pending.delete(call)
    }
  }

  #throwIfFailing(name: string): void {
    const failure = this.#failures.get(name)
    if (failure !== undefined && failure.times-- > 0) throw failure.error
  }
}
