// Warnings about unknown property names in options and entries. They are not errors, because working programs pass
// objects with extra fields.
import { closest } from '@odradek/base'
import type { Logger } from './ports.ts'

const WARNINGS_MAX = 100
/** The warnings already sent to each logger, so that a call in a loop warns once. */
const warned = new WeakMap<Logger, Set<string>>()

/** `given` is an object or an array of objects. Without a logger, this emits a process warning. */
export function warnOfNames(what: string, given: unknown, known: readonly string[], logger?: Logger): void {
  if (typeof given !== 'object' || given === null) return
  if (Array.isArray(given)) {
    for (const entry of given) warnOfNames(what, entry, known, logger)
    return
  }

  for (const name of Object.keys(given)) {
    if (known.includes(name) || Reflect.get(given, name) === undefined) continue
    if (logger !== undefined && !isFirstWarning(logger, what + name)) continue

    const meant = closest(name, known)
    const advice = meant === undefined ? `it has ${known.join(', ')}` : `did you mean ${meant}?`
    const message = `${what} has no "${name}", and ignores it: ${advice}`
    if (logger === undefined) warnProcess(message)
    else logger.log('WARN', 'odradek.client', message)
  }
}

function isFirstWarning(logger: Logger, key: string): boolean {
  const keys = warned.get(logger) ?? new Set()
  if (keys.has(key) || keys.size >= WARNINGS_MAX) return false
  warned.set(logger, keys.add(key))
  return true
}

/** Warns from code that belongs to no client, and so has no logger. Node prints it to standard error. */
export function warnProcess(message: string): void {
  process.emitWarning(message, 'OdradekWarning')
}
