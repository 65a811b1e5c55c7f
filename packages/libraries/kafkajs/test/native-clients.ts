// The clients of kafkajs over native clients that are plain objects, in virtual time. Nothing connects.
import { syncBuiltinESMExports } from 'node:module'
import type { TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import {
  type Admin,
  type Consumer,
  KafkaError,
  Kafka as NativeKafka,
  PartialFailureError,
  type Producer
} from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import { Kafka, type KafkaConfig, logLevel } from '../src/index.ts'

export type Code = keyof typeof ErrorCode
/** A method of a native client, the creation of one, or the close of all. */
export type CallName = keyof Admin | keyof Producer | keyof Consumer | 'admin' | 'producer' | 'consumer' | 'closeAll'
type Methods = Partial<Record<CallName, (...args: never[]) => unknown>>

export const failure = (code: Code) => new KafkaError(ErrorCode[code])
export const refuse = (code: Code) => () => Promise.reject(failure(code))

/** Like the KeyedResult of the native admin. */
export function keyed(values: object = {}, errors: Record<string, Code> = {}) {
  const failed = Object.entries(errors).map(([key, code]) => [key, failure(code)] as const)
  const outcomes = { values: new Map(Object.entries(values)), errors: new Map(failed) }
  const result: Promise<unknown> =
    failed.length === 0
      ? Promise.resolve(outcomes.values)
      : Promise.reject(new PartialFailureError(outcomes.errors, outcomes.values))
  result.catch(() => {})
  return Object.assign(result, { outcomes: async () => outcomes })
}

export const partitionsLedBy = (...leaders: (number | undefined)[]) =>
  leaders.map((id, partition) => ({
    partition,
    leader: id && { id },
    replicas: [],
    isr: [],
    inSyncReplicas: [],
    offlineReplicas: []
  }))

/** `state` is `pending`, `done`, or the type or the name of the error. */
export function watch(promise: Promise<unknown>) {
  const watched = { state: 'pending' }
  promise.then(
    () => (watched.state = 'done'),
    (error) => (watched.state = error.type ?? error.name)
  )
  return watched
}

/** The result lets time pass, and promises settle before and after that. */
export function virtualTime(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'] })
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.timers.reset()
    syncBuiltinESMExports()
  })
  return async (ms = 0) => {
    await setImmediate()
    t.mock.timers.tick(ms)
    await setImmediate()
  }
}

/** All native clients share the methods of `native`, which a test may replace at any time. */
export function overNative(t: TestContext, methods: Methods, config: Partial<KafkaConfig> = {}) {
  const native: Methods = {
    describeCluster: async () => ({}),
    describeTopics: (names: string[]) =>
      keyed(Object.fromEntries(names.map((name) => [name, { name, partitions: partitionsLedBy(1, 1) }]))),
    ...methods
  }
  const log: [name: CallName, args: unknown[]][] = []
  const record =
    (name: CallName) =>
    (...args: unknown[]) => {
      log.push([name, args])
      const method = native[name]
      return method === undefined ? keyed() : method(...(args as never[]))
    }
  const client = new Proxy({}, { get: (_, name) => record(name as CallName) })
  for (const kind of ['admin', 'producer', 'consumer'] as const)
    t.mock.method(NativeKafka.prototype, kind, (options: unknown) => record(kind)(options) && client)
  t.mock.method(NativeKafka.prototype, 'close', record('closeAll'))
  return {
    native,
    kafka: new Kafka({ brokers: ['unused.invalid:9092'], logLevel: logLevel.NOTHING, ...config }),
    calls: (name: CallName) => log.filter(([called]) => called === name).map(([, args]) => args),
    called: () => log.map(([name]) => name),
    advance: virtualTime(t)
  }
}
