// The faults that a test injects into an embedded broker: requests that fail, are delayed or lose their response, and a
// broker that hangs.
import { closest, type DurationInput, OdradekError, readDuration, withDurations } from '@odradek/base'
import { type InterceptedRequest, isNodeClientId, type RequestInterceptor } from '@odradek/broker'
import { ApiKey, apiKeys, ErrorCode, type ErrorName } from '@odradek/protocol'
import type { TimerHandle, Timers } from '@odradek/world'
import { isServiceConnection } from '@odradek/world/node'
import { checkNames } from './check-names.ts'
import { MetadataDelay } from './metadata-delay.ts'

type FrameResult = ReturnType<InterceptedRequest['fail']>
type Words<S extends string> = S extends `${infer First}_${infer Rest}`
  ? `${Capitalize<Lowercase<First>>}${Words<Rest>}`
  : Capitalize<Lowercase<S>>
/** The name of a request in Kafka's protocol: `Produce`, `Fetch`, `FindCoordinator`. */
export type ApiName = Words<keyof typeof ApiKey>

export interface RequestFault {
  /**
   * Fails the request with this error, without executing it. If its response has no error field, the connection is
   * closed instead.
   */
  readonly error?: ErrorName
  /** Delays the request by this many ms on the broker's clock. Later requests on the same connection wait too. */
  readonly delayMs?: DurationInput
  /**
   * Closes the connection `before` the request is handled, or `after` it is handled, so that only the response is lost.
   */
  readonly close?: 'before' | 'after'
  /** The number of requests to affect. Default: all requests, until the fault is removed. */
  readonly times?: number
  /** Affects only requests with this client id. Default: all clients except brokers and built-in services. */
  readonly clientId?: string
  /**
   * Excludes the schema registry, the console and `apply`. The HTTP service is still affected, because it sends and
   * reads the test's records. Default: true, unless `clientId` is set.
   */
  readonly excludeServices?: boolean
}

export interface ActiveFault extends Disposable {
  /** The number of requests affected so far. */
  readonly count: number
  /** Removes the fault. Idempotent. */
  remove(): void
}

interface Rule extends RequestFault {
  readonly api: ApiName
  readonly apiKey: number
  count: number
}

/** The console runs in a child process, so only its client id identifies its connections. */
export const CONSOLE_CLIENT_ID = 'odradek-console'

const faultNames: readonly (keyof RequestFault)[] = [
  'error',
  'delayMs',
  'close',
  'times',
  'clientId',
  'excludeServices'
]

/** Timers whose clock a test can advance. See TestClock. */
type MovableTimers = Timers & { readonly racing?: Promise<void> | undefined }

interface Gate {
  readonly opened: Promise<void>
  open(): void
}

/** One fault for several brokers: `count` and `times` apply to all of them together. */
export function injectInto(brokers: readonly RequestFaults[], api: ApiName, fault: RequestFault): ActiveFault {
  const rule: Rule = { ...fault, api, apiKey: findApiKey(api), count: 0 }
  checkFault(fault)
  for (const broker of brokers) broker.add(rule)
  const remove = (): void => {
    for (const broker of brokers) broker.remove(rule)
  }
  return {
    get count() {
      return rule.count
    },
    remove,
    [Symbol.dispose]: remove
  }
}

export class RequestFaults implements RequestInterceptor {
  readonly metadata: MetadataDelay
  /** While this is set, only nodes and services are served. Other clients wait for it. */
  whenOpen: Promise<unknown> | undefined
  readonly #timers: MovableTimers
  readonly #rules = new Set<Rule>()
  readonly #waits = new Map<TimerHandle, () => void>()
  #gate: Gate | undefined
  #held = 0

  constructor(timers: MovableTimers) {
    this.#timers = timers
    this.metadata = new MetadataDelay(timers)
  }

  get mayHold(): boolean {
    const isWaiting = (this.#gate ?? this.whenOpen ?? this.#timers.racing) !== undefined
    return this.#rules.size > 0 || this.#held > 0 || isWaiting
  }

  add(rule: Rule): void {
    this.#rules.add(rule)
  }

  remove(rule: Rule): void {
    this.#rules.delete(rule)
  }

  /** Holds all requests and responses until {@link resume}. */
  pause(): void {
    if (this.#gate !== undefined) return
    let open = () => {}
    const opened = new Promise<void>((resolve) => {
      open = resolve
    })
    this.#gate = { opened, open }
  }

  resume(): void {
    this.#gate?.open()
    this.#gate = undefined
  }

  /** Removes all faults, and releases the requests that they are holding. */
  clear(): void {
    this.#rules.clear()
    this.metadata.delayMs = 0
    this.resume()
    for (const [timer, resolve] of this.#waits) {
      timer.cancel()
      resolve()
    }
    this.#waits.clear()
  }

  onImage(apply: () => void): void {
    this.metadata.onImage(apply)
  }

  intercept(request: InterceptedRequest): FrameResult | Promise<FrameResult> {
    const rule = this.#take(request)
    const delayMs = readDuration('delayMs', rule?.delayMs ?? 0)
    // Hold share fetches while the clock is being advanced. Otherwise their locks would expire immediately, and each
    // job would run many times.
    const racing = request.apiKey === ApiKey.SHARE_FETCH ? this.#timers.racing : undefined
    const isEarly = this.whenOpen !== undefined && !isNodeClientId(request.clientId) && !isFromService(request)
    const awaited = isEarly ? this.whenOpen : racing
    if (this.#gate === undefined && delayMs === 0 && awaited === undefined) return this.#handle(request, rule)

    this.#held++
    return this.#delay(delayMs)
      .then(() => awaited)
      .then(() => this.#whenRunning())
      .then(() => this.#handle(request, rule))
      .finally(() => {
        this.#held--
      })
  }

  #take(request: InterceptedRequest): Rule | undefined {
    for (const rule of this.#rules) {
      if (!appliesTo(rule, request)) continue
      const isOver = rule.count === rule.times
      if (!isOver) rule.count++
      if (rule.count === rule.times) this.#rules.delete(rule)
      if (isOver) continue
      return rule
    }
    return undefined
  }

  #handle(request: InterceptedRequest, rule: Rule | undefined): FrameResult | Promise<FrameResult> {
    if (rule?.close === 'before') return 'close'
    if (rule?.error !== undefined) return request.fail(ErrorCode[rule.error])
    const result = request.proceed()
    if (!(result instanceof Promise)) return rule?.close === 'after' ? dropped(result) : result
    return result.then(async (response) => {
      await this.#whenRunning()
      return rule?.close === 'after' ? dropped(response) : response
    })
  }

  async #whenRunning(): Promise<void> {
    while (this.#gate !== undefined) await this.#gate.opened
  }

  #delay(ms: number): Promise<void> {
    if (ms === 0) return Promise.resolve()
    return new Promise((resolve) => {
      const timer = this.#timers.schedule(ms, () => {
        this.#waits.delete(timer)
        resolve()
      })
      this.#waits.set(timer, resolve)
    })
  }
}

function appliesTo(rule: Rule, request: InterceptedRequest): boolean {
  if (rule.apiKey !== request.apiKey) return false
  // A service could use up the fault, so that the test would pass although its own client was never affected.
  const { excludeServices = rule.clientId === undefined } = rule
  if (excludeServices && isFromService(request)) return false
  return rule.clientId === undefined ? !isNodeClientId(request.clientId) : rule.clientId === request.clientId
}

function isFromService(request: InterceptedRequest): boolean {
  return request.clientId === CONSOLE_CLIENT_ID || isServiceConnection(request)
}

/** Releases the buffers of the response without sending it. */
function dropped(response: FrameResult): 'close' {
  if (typeof response === 'object' && 'buffers' in response) response.onSent?.()
  return 'close'
}

function findApiKey(api: ApiName): number {
  const names: string[] = []
  for (const { name, key } of apiKeys.values()) {
    if (name === api) return key
    names.push(name)
  }
  throw invalidFaultError(`Kafka has no request ${api}`, closest(api, names))
}

/** Validates a fault, because plain JavaScript can pass any value. */
function checkFault(fault: RequestFault): void {
  const {
    error,
    delayMs = 0,
    close = 'after',
    times = 1,
    excludeServices = false
  } = withDurations('A fault', fault, invalidFaultError)
  checkNames('A fault', fault, faultNames)
  if (error !== undefined && !(error in ErrorCode))
    throw invalidFaultError(`Kafka has no error ${error}`, closest(error, Object.keys(ErrorCode)))
  if (!(delayMs >= 0)) throw invalidFaultError(`delayMs is ${delayMs}: it must be 0 or more`)
  if (close !== 'before' && close !== 'after')
    throw invalidFaultError(`close is ${close}: it must be 'before' or 'after'`)
  if (!(Number.isInteger(times) && times > 0))
    throw invalidFaultError(`times is ${times}: it must be a positive integer`)
  if (typeof excludeServices !== 'boolean') throw invalidFaultError('excludeServices must be true or false')
}

function invalidFaultError(what: string, meant?: string): OdradekError {
  return new OdradekError('CONFIG_INVALID', meant === undefined ? what : `${what}: did you mean ${meant}?`)
}
