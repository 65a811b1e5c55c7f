import { OdradekError } from './errors.ts'

/**
 * Adds `item` and returns the list, which may be a new one. For lists on hot paths that usually have one item: V8's first
 * `push` to an empty array allocates room for seventeen.
 */
export function pushed<T>(list: T[], item: T): T[] {
  if (list.length === 0) return [item]
  list.push(item)
  return list
}

/** An iterator yields its items only once, but a record's headers are read to measure it, and again to send it. */
const drained = new WeakMap<object, readonly unknown[]>()

/** Returns the items of an iterable. For an iterator, such as `map.entries()`, each call returns the same items. */
export function listItems<T>(given: Iterable<T>): readonly T[] {
  if (!('next' in given)) return [...given]
  if (!drained.has(given)) drained.set(given, [...given])
  return drained.get(given) as readonly T[]
}

/** Like `Object.entries`, which would silently find nothing in a Map, Headers or another iterable of pairs. */
export function ownEntries<V>(given: Readonly<Record<string, V>> | Iterable<readonly [string, V]>): [string, V][]
export function ownEntries(given: object): [string, unknown][]
export function ownEntries(given: object): [string, unknown][] {
  if (Array.isArray(given) || !isIterable(given)) return Object.entries(given)
  return listItems(given).map((pair) => {
    if (Array.isArray(pair) && pair.length === 2) return [pair[0], pair[1]]
    throw new OdradekError(
      'CONFIG_INVALID',
      'Names and values must be an object, a Map or an iterable of [name, value]'
    )
  })
}

/** Copies names and values, in any form that `ownEntries` reads, to a plain object. An undefined value counts as absent. */
export function toPlainObject<V>(given: Readonly<Record<string, V>> | undefined): Record<string, V> {
  return Object.fromEntries(ownEntries(given ?? {}).filter(([, value]) => value !== undefined))
}

export function isIterable(given: unknown): given is Iterable<unknown> {
  return typeof given === 'object' && given !== null && Symbol.iterator in given
}
