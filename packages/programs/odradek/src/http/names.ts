/**
 * Returns the named fields as a plain object, because JSON and a spread drop the getters of a class. A misspelt option
 * is rejected, because ignoring a misspelt `key` would expose other users' records.
 */
export function requireNames<T extends object>(what: string, given: T, names: string): T {
  const known = names.split(', ')
  const unknown = Object.keys(given).find((name) => !known.includes(name))
  if (unknown !== undefined) throw new TypeError(`${what} has no ${unknown}, only ${names}`)
  return Object.fromEntries(known.filter((name) => name in given).map((name) => [name, given[name as keyof T]])) as T
}

/** This client reports every wrong argument as a TypeError. */
export const typeError = (message: string): TypeError => new TypeError(message)
