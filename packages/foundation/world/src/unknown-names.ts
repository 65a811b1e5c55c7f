// Rejects unknown property names in options and entries. Ignoring a misspelled name would silently apply its default.
import { closest, OdradekError } from '@odradek/base'

/** Throws INVALID_CONFIG for a name that is not in `known`. `given` is an object or an array of objects. */
export function rejectUnknownNames(what: string, given: unknown, known: readonly string[]): void {
  if (typeof given !== 'object' || given === null) return
  if (Array.isArray(given)) {
    for (const entry of given) rejectUnknownNames(what, entry, known)
    return
  }

  for (const name of Object.keys(given)) {
    if (known.includes(name) || Reflect.get(given, name) === undefined) continue
    const meant = closest(name, known)
    const advice = meant === undefined ? `it has ${known.join(', ')}` : `did you mean ${meant}?`
    throw new OdradekError('INVALID_CONFIG', `${what} has no "${name}": ${advice}`)
  }
}

/** Warns from code that belongs to no client, and so has no logger. Node prints it to standard error. */
export function warnProcess(message: string): void {
  process.emitWarning(message, 'OdradekWarning')
}
