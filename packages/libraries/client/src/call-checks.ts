// Runtime argument checks for JavaScript callers, who have no compiler. An unknown option, or a non-array where an
// array is expected, is rejected with a suggestion.
import { closest, isDuration } from '@odradek/base'
import { describeType, invalidConfig, quoted, withDurations } from './options.ts'
import { builtInKind } from './serdes/json-values.ts'

type Method = (...args: never[]) => unknown
type ArgumentsOf<F> = F extends Method ? Required<Parameters<F>> : never
type Last<T> = T extends readonly [...unknown[], infer L] ? L : never
type FieldsOf<T> = T extends readonly (infer Entry)[] ? keyof Extract<Entry, object> : never
type Lists<A> = { readonly [I in keyof A as I extends `${number}` ? I : never]?: readonly FieldsOf<A[I]>[] }
/** A table with every key of `T`, so that the compiler reports a missing or unknown name. */
export type NamesOf<T> = T extends readonly unknown[] ? object : Readonly<Record<keyof Extract<T, object>, true>>

/**
 * The number of arguments of a method, the names of its options, and the fields that entries of its lists must have.
 */
export type Call<F> = readonly [
  count: ArgumentsOf<F>['length'],
  options: NamesOf<Last<ArgumentsOf<F>>>,
  lists?: Lists<ArgumentsOf<F>>
]
type AnyCall = readonly [
  count: number,
  options: Readonly<Record<string, true>>,
  lists?: Readonly<Record<number, readonly string[]>>
]
export type Calls<C> = { readonly [M in keyof C]?: Call<C[M]> }

/**
 * Adds the checks to the methods of a class. `rejected` converts an error to a rejected result; where it returns
 * undefined, the error is thrown.
 */
export function checkCalls<C extends object>(
  prototype: C,
  calls: Calls<C>,
  rejected: (error: unknown, method: string) => unknown
): void {
  for (const [method, [count, options, lists]] of Object.entries(calls) as [string, AnyCall][]) {
    const original = Reflect.get(prototype, method) as (...args: unknown[]) => unknown
    const listFields = Object.entries(lists ?? {})
    const what = `${method}()`
    const checked = function (this: C, ...args: unknown[]): unknown {
      try {
        for (const [index, fields] of listFields) requireList(method, args[Number(index)], fields)
        // Each call of an invalid handler would fail, and its records would be discarded as dead letters.
        if ((method === 'run' || method === 'runBatch') && typeof args[1] !== 'function')
          throw invalidConfig(
            `${method}(topic, handler) takes a function as its second argument, not ${describeType(args[1])}`
          )
        if (method === 'poll' && (typeof args[0] === 'number' || isDuration(args[0]))) args[0] = { timeoutMs: args[0] }
        const last = args[count - 1]
        // assign has no options.
        if (last !== undefined && lists?.[count - 1] === undefined) {
          requireNames(what, last, options)
          args[count - 1] = withDurations(what, last)
          requireChoices(what, last as object)
        }
        return original.apply(this, args)
      } catch (error) {
        const outcome = rejected(error, method)
        if (outcome === undefined) throw error
        return outcome
      }
    }
    Object.defineProperty(prototype, method, { value: checked, writable: true, configurable: true })
  }
}

/** True for a built-in object such as a Date, which has no own keys and would be mistaken for empty options. */
function hasNoOptions(given: object): boolean {
  return !/^(Object|Array|Module)$/.test(builtInKind(given)) && Object.keys(given).length === 0
}

/** Throws INVALID_CONFIG for an unknown name. `hints` maps the names of other libraries to ours. */
export function requireNames(
  what: string,
  given: unknown,
  known: Readonly<Record<string, true>>,
  hints: Readonly<Record<string, string>> = {}
): void {
  if (typeof given !== 'object' || given === null)
    throw invalidConfig(`${what} takes an object of options, not ${describeType(given)}`)
  // `addMany` checks every job, so plain objects skip the search.
  if (given.constructor !== Object && hasNoOptions(given)) {
    throw invalidConfig(`${what} takes an object of options, not an instance of ${given.constructor.name}`)
  }
  for (const name of Object.keys(given)) {
    if (Object.hasOwn(known, name) || Reflect.get(given, name) === undefined) continue
    const names = Object.keys(known)
    const meant = Object.hasOwn(hints, name) ? hints[name] : closest(name, names)
    throw invalidConfig(
      `${what} has no "${name}": ${meant === undefined ? `it has ${names.join(', ')}` : `did you mean ${meant}?`}`
    )
  }
}

/**
 * The allowed values of these options. A typo would otherwise select the default silently, which finishes records too
 * early or returns aborted records.
 */
const choices = Object.entries({ ack: ['auto', 'manual'], isolationLevel: ['read_uncommitted', 'read_committed'] })

function requireChoices(what: string, options: object): void {
  for (const [name, values] of choices) {
    const value = Reflect.get(options, name) ?? values[0]
    if (!values.includes(value))
      throw invalidConfig(`${what}: ${name} must be ${values.join(' or ')}, not ${quoted(value)}`)
  }
}

const INT16_MAX = 2 ** 15 - 1
const INT32_MAX = 2 ** 31 - 1
/** The largest value of each number in the protocol. */
const numbers: ReadonlyMap<string, number> = new Map([
  ['partition', INT32_MAX],
  ['offset', Number.MAX_SAFE_INTEGER],
  ['beforeOffset', Number.MAX_SAFE_INTEGER],
  ['numPartitions', INT32_MAX],
  ['replicationFactor', INT16_MAX],
  ['totalCount', INT32_MAX]
])

/** Rejects numbers that brokers would misinterpret or that the protocol cannot encode. */
export function requireNumbers(method: string, entry: object): void {
  // This runs for each record of `sendBatch`, where Object.entries would take a tenth of the time.
  for (const name in entry) {
    const max = numbers.get(name)
    if (max === undefined) continue
    const value = Reflect.get(entry, name)
    if (value === undefined || (value === null && name in optionalNumbers)) continue
    if (!Number.isSafeInteger(value))
      throw invalidConfig(`${method}(): ${name} must be a whole number, not ${quoted(value)}`)
    if (Math.abs(value) > max) throw invalidConfig(`${method}(): ${name} can be at most ${max}, not ${value}`)
  }
}

/** Optional numbers, for which the broker has default settings. */
const optionalNumbers = { numPartitions: true, replicationFactor: true }

/** Returns an array, or reads all of another iterable. Strings and bytes are single values, and not lists. */
export function readList<T>(method: string, given: Iterable<T>): readonly T[] {
  if (Array.isArray(given)) return given
  const isObject = typeof given === 'object' && given !== null && !ArrayBuffer.isView(given)
  if (isObject && Symbol.iterator in given) {
    // A loop over the records of a poll would mark them as finished before they are sent, and `toArray` does not.
    return Array.from('toArray' in given && typeof given.toArray === 'function' ? given.toArray() : given)
  }

  const advice = isObject && Symbol.asyncIterator in given ? ': read an async iterable with Array.fromAsync first' : ''
  throw invalidConfig(`${method}() takes an array or another iterable, not ${describeType(given)}${advice}`)
}

export function requireList(method: string, given: unknown, fields: readonly string[]): void {
  if (!Array.isArray(given)) throw invalidConfig(`${method}() takes a list here, not ${describeType(given)}`)
  for (const entry of given) {
    for (const field of fields) {
      if (entry === null || typeof entry !== 'object' || entry[field] === undefined) {
        throw invalidConfig(`${method}(): each entry needs ${fields.join(', ')}; one has no ${field}`)
      }
    }
    if (typeof entry === 'object' && entry !== null) requireNumbers(method, entry)
  }
}
