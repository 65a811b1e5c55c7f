// Contains the errors of a third-party plug-in. An uncaught error from its timers, events or unawaited promises would
// crash the process and all other connectors. Instead, it fails only the task that started the asynchronous operation.
import { AsyncLocalStorage } from 'node:async_hooks'
import { createContext, Script } from 'node:vm'
import {
  ConfigError,
  type ConnectRecord,
  copyFloatMarks,
  isPart,
  type PartContext,
  type PartPlugin,
  type Plugin,
  type RecordConverter,
  ServiceError,
  type Settings,
  type Sink,
  type SinkContext,
  type SourceConnector,
  type SourceContext,
  withDefaults
} from '@odradek/connect'
import type { World } from '@odradek/world'

const LOGGER = 'org.apache.kafka.connect.runtime.Worker'

/** Time limit for validating settings. Validation blocks the worker, whose group session times out after 10 s. */
const CHECK_MS_MAX = 5000

/**
 * Calls a connector's `tasks` method in a separate process, because an in-process timeout cannot interrupt code that
 * runs after an `await`.
 */
export type GenerateTaskConfigs = (call: {
  name: string
  settings: Settings
  maxTasks: number
}) => Promise<readonly Settings[]>

/** The asynchronous context of one task: its calls into the plug-in, and every operation that those calls started. */
class Scope {
  readonly #scopes: AsyncLocalStorage<Scope>
  readonly log: (message: string) => void
  #failure: Error | undefined
  #interrupt: (error: Error) => void = () => undefined

  constructor(scopes: AsyncLocalStorage<Scope>, log: (message: string) => void) {
    this.#scopes = scopes
    this.log = log
  }

  /** A leaked timer may throw repeatedly, so only the first error is logged. */
  fail(cause: unknown): void {
    if (this.#failure !== undefined) return
    this.log(`the connector threw an uncaught exception: ${cause instanceof Error ? cause.stack : cause}`)
    this.#failure = new Error('the connector threw an uncaught exception', { cause })
    this.#interrupt(this.#failure)
  }

  run<T>(work: () => T): T {
    return this.#scopes.run(this, work)
  }

  /** Rejects when the task fails before or during the call. */
  call<T>(work: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) throw this.#failure
      this.#interrupt = reject
      Promise.resolve(this.run(work)).then(resolve, reject)
    })
  }
}

export class Guard {
  readonly #scopes = new AsyncLocalStorage<Scope>()
  readonly #world: World
  readonly #context = createContext()
  readonly #call = new Script('call()')

  /** Node also reports unhandled rejections as `uncaughtException`. */
  constructor(world: World) {
    this.#world = world
    process.on('uncaughtException', (error) => {
      const scope = this.#scopes.getStore()
      if (scope === undefined) world.halt('uncaught exception in the worker', error)
      else scope.fail(error)
    })
  }

  /** Runs plug-in code that does not belong to a task. Its uncaught errors are only logged. */
  outsideTasks<T>(name: string, work: () => T): T {
    return this.#loggedScope(name).run(work)
  }

  /**
   * Wraps a plug-in's methods, and fills in the setting defaults on each call. `this` is preserved, because the plug-in
   * may be a class instance.
   */
  around(plugin: Plugin, generate?: GenerateTaskConfigs): Plugin {
    const complete = (settings: Settings): Settings => withDefaults(plugin.settings, settings)
    return new Proxy({} as Plugin, {
      get: (_, name) => {
        const value: unknown = Reflect.get(plugin, name)
        if (typeof value !== 'function') return value
        if (name === 'read' && plugin.type === 'source')
          return (context: SourceContext) => this.#read(plugin, { ...context, settings: complete(context.settings) })
        if (name === 'open' && plugin.type === 'sink')
          return (context: SinkContext) =>
            this.#open(() => plugin.open({ ...context, settings: complete(context.settings) }), context)
        if (name === 'tasks' && generate !== undefined)
          return (settings: Settings, maxTasks: number) =>
            generate({ name: plugin.name, settings: complete(settings), maxTasks })
        if (name === 'create' && isPart(plugin))
          return (settings: Settings, context: PartContext) => this.#create(plugin, complete(settings), context)
        return (settings: Settings, ...rest: unknown[]) =>
          this.outsideTasks(plugin.name, () =>
            this.#runWithTimeout(plugin, () => value.call(plugin, complete(settings), ...rest))
          )
      }
    })
  }

  #create(part: PartPlugin, settings: Settings, context: PartContext): unknown {
    const scope = this.#loggedScope(part.name)
    if (part.type === 'converter') {
      const converter = scope.run(() => this.#runWithTimeout(part, () => part.create(settings, context)))
      return {
        fromConnect: (...args) => scope.run(() => converter.fromConnect(...args)),
        toConnect: (...args) => scope.run(() => converter.toConnect(...args))
      } satisfies RecordConverter
    }
    const apply = scope.run(() => this.#runWithTimeout(part, () => part.create(settings, context)))
    if (typeof apply !== 'function') throw new ConfigError(`create of ${part.name} must return a function`)
    return (record: ConnectRecord) => {
      const result = scope.run(() => apply(record))
      return part.type === 'predicate' ? checkPredicateResult(part, result) : checkTransformResult(part, record, result)
    }
  }

  /** Interrupts a synchronous call after CHECK_MS_MAX. */
  #runWithTimeout<T>({ name }: Plugin, call: () => T): T {
    try {
      return this.#call.runInContext(Object.assign(this.#context, { call }), {
        timeout: CHECK_MS_MAX,
        displayErrors: false
      })
    } catch (error) {
      if ((error as NodeJS.ErrnoException | undefined)?.code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
      throw new ConfigError(`${name} took more than ${CHECK_MS_MAX} ms to process its settings`)
    }
  }

  #loggedScope(name: string): Scope {
    return new Scope(this.#scopes, (message) => this.#world.logger.log('ERROR', LOGGER, `${name}: ${message}`))
  }

  #read(connector: SourceConnector, context: SourceContext): ReturnType<SourceConnector['read']> {
    const scope = new Scope(this.#scopes, (message) => context.log(message, 'WARN'))
    const records = scope.run(async function* () {
      yield* connector.read(context)
    })
    const guarded = {
      next: () =>
        scope
          .call(() => records.next())
          .catch((error) => {
            // If the error came from outside the generator, the generator still has to run its cleanup.
            scope.run(() => records.return().catch(() => undefined))
            throw error
          }),
      return: () => scope.run(() => records.return())
    }
    return { [Symbol.asyncIterator]: () => guarded }
  }

  async #open(open: () => Sink | Promise<Sink>, context: SinkContext): Promise<Sink> {
    const scope = new Scope(this.#scopes, (message) => context.log(message, 'WARN'))
    const sink = await scope.call(open)
    return {
      write: (records) => scope.call(() => sink.write(records)),
      flush: () => scope.call(() => sink.flush?.()),
      tick: () => scope.call(() => sink.tick?.()),
      heldFrom: sink.heldFrom?.bind(sink),
      release: (partitions) => scope.run(() => sink.release?.(partitions)),
      close: () => scope.run(() => sink.close?.())
    }
  }
}

/** Rejects a promise, which is truthy and would match every record. */
function checkPredicateResult({ name }: PartPlugin, result: unknown): boolean {
  if (typeof result === 'boolean') return result
  throw new ServiceError(`The predicate ${name} must return true or false, not a promise`)
}

function checkTransformResult({ name }: PartPlugin, given: ConnectRecord, result: unknown): ConnectRecord | null {
  if (result === null) return null
  const record = result as ConnectRecord | undefined
  if (typeof record?.topic !== 'string' || !Array.isArray(record.headers))
    throw new ServiceError(`The transform ${name} must return a complete record or null, not a promise`)
  copyFloatMarks(given.key, record.key)
  copyFloatMarks(given.value, record.value)
  return record
}
