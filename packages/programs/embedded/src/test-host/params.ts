// The methods of the control channel, and the JSON types of their parameters. Only types are checked here, because no
// compiler has checked the caller. `startKafka()` checks the values. Methods and parameters are only ever added.
import { closest, OdradekError } from '@odradek/base'
import { checkNames } from '../check-names.ts'
import type { PropertiesFormat } from '../logins.ts'
import type { ApiName, RequestFault } from '../request-faults.ts'
import type { StartKafkaOptions, WantedTopic } from '../start-kafka.ts'

/** Returns the value without its null fields, or throws. `name` is the value's path in the request. */
type Reader<T> = (value: unknown, name: string) => T

export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

function check<T>(wanted: string, isValid: (value: unknown) => boolean): Reader<T> {
  return (value, name) => {
    if (isValid(value)) return value as T
    throw new OdradekError('CONFIG_INVALID', `${name} must be ${wanted}`)
  }
}

const isScalar = (value: unknown): boolean => ['string', 'number', 'boolean'].includes(typeof value)
const LOG_LEVELS: readonly unknown[] = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL', 'OFF']

const string = check<string>('a string', (value) => typeof value === 'string')
const boolean = check<boolean>('true or false', (value) => typeof value === 'boolean')
const integer = check<number>('a whole number', Number.isSafeInteger)
const port = check<number>(
  'a whole number from 0 to 65535',
  (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= 65_535
)
const duration = check<number>('a number of ms, 0 or more', (value) => Number.isFinite(value) && Number(value) >= 0)
const settings = check(
  'an object of strings, numbers and booleans',
  (value) => isObject(value) && Object.values(value).every(isScalar)
)

function optional<T>(read: Reader<T>): Reader<T | undefined> {
  return (value, name) => (value === undefined || value === null ? undefined : read(value, name))
}

function list<T>(read: Reader<T>): Reader<T[]> {
  return (value, name) =>
    check<unknown[]>('a list', Array.isArray)(value, name).map((item, index) => read(item, `${name}[${index}]`))
}

function object<T>(fields: { readonly [Name in keyof T]: Reader<T[Name]> }): Reader<T> {
  return (value, name) => {
    const given = check<Record<string, unknown>>('an object', isObject)(value, name)
    checkNames(name, given, Object.keys(fields))
    const entries = Object.entries<Reader<unknown>>(fields).map(([key, read]) => [
      key,
      read(given[key], `${name}.${key}`)
    ])
    return Object.fromEntries(entries.filter(([, field]) => field !== undefined)) as T
  }
}

const topicOptions = object({ name: string, partitions: optional(integer), config: optional(settings) })
const topics = list((value, name) => (typeof value === 'string' ? value : topicOptions(value, name)) as WantedTopic)

const fault = object({
  error: optional(string),
  delayMs: optional(duration),
  close: optional(string),
  times: optional(integer),
  clientId: optional(string),
  excludeServices: optional(boolean)
}) as Reader<RequestFault>

const startOptions = object({
  brokers: optional(integer),
  port: optional(port),
  host: optional(string),
  dataDir: optional(string),
  tier: optional(string),
  topics: optional(topics),
  apply: optional(list(string)),
  secure: optional(boolean),
  config: optional(settings),
  schemaRegistry: optional(boolean),
  http: optional((value, name) => (typeof value === 'boolean' ? value : settings(value, name))),
  logLevel: optional(check(`one of ${LOG_LEVELS.join(', ')}`, (value) => LOG_LEVELS.includes(value)))
}) as Reader<StartKafkaOptions>

/** A cluster, or one of its brokers. */
const target = { kafka: integer, broker: optional(integer) }

const methods = {
  startKafka: startOptions,
  clientProperties: object({ kafka: integer, user: string, format: optional(string as Reader<PropertiesFormat>) }),
  createTopics: object({ kafka: integer, topics }),
  inject: object({ ...target, api: string as Reader<ApiName>, fault }),
  faultCount: object({ kafka: integer, fault: integer }),
  removeFault: object({ kafka: integer, fault: integer }),
  pause: object(target),
  resume: object(target),
  stop: object(target),
  start: object(target),
  setDiskFull: object({ ...target, isDiskFull: boolean }),
  setMetadataDelay: object({ ...target, metadataDelayMs: duration }),
  advanceClock: object({ kafka: integer, ms: duration }),
  describe: object(target),
  close: object({ kafka: integer })
}

type Methods = typeof methods
export type Call = {
  [Method in keyof Methods]: { readonly method: Method; readonly params: ReturnType<Methods[Method]> }
}[keyof Methods]

export function readCall(method: unknown, params: unknown): Call {
  if (typeof method !== 'string') throw new OdradekError('INPUT_INVALID', 'A request needs a method, as a string')
  if (Object.hasOwn(methods, method)) {
    return { method, params: methods[method as keyof Methods](params ?? {}, method) } as Call
  }

  const names = Object.keys(methods)
  const meant = closest(method, names)
  const advice = meant === undefined ? `the methods are ${names.join(', ')}` : `did you mean ${meant}?`
  throw new OdradekError('INPUT_INVALID', `There is no method ${method}: ${advice}`)
}
