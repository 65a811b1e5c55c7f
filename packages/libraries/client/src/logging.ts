// The destination of a client's log messages: standard error, or the logger of the program.
import { isError } from '@odradek/base'
import type { Logger, LogLevel, World } from '@odradek/world'

/** The interface of console, pino, winston and most other loggers. Levels without a method are not logged. */
export interface LogMethods {
  debug?(message: string, error?: unknown): void
  info?(message: string, error?: unknown): void
  warn?(message: string, error?: unknown): void
  error?(message: string, error?: unknown): void
}

/** pino logs an error only if it is the first argument. */
type PinoMethods = Partial<Record<keyof LogMethods, (error: Error, message: string) => void>>

const methods: Readonly<Record<LogLevel, keyof LogMethods>> = {
  TRACE: 'debug',
  DEBUG: 'debug',
  INFO: 'info',
  WARN: 'warn',
  ERROR: 'error',
  FATAL: 'error'
}

const CAUSES_MAX = 5

const standardError: LogMethods = {
  warn: (message, error) => console.error(`WARN ${message}`, ...(error === undefined ? [] : [error])),
  error: (message, error) => console.error(`ERROR ${message}`, ...(error === undefined ? [] : [error]))
}

export function toLogger(given: Logger | LogMethods = standardError): Logger {
  if (isLogger(given)) return given
  return {
    // `console` has no level that would turn the debug log off, so it needs `{ ...console }` to get it.
    isEnabled: (level) => given[methods[level]] !== undefined && !(given === console && methods[level] === 'debug'),
    // The error's message is appended too, because some loggers ignore the second argument.
    log(level, logger, message, error) {
      const details = isError(error) && given !== standardError ? `${message}: ${error.message}` : message
      const line = `${details} (${logger})`
      const method = methods[level]
      if (isError(error) && isPino(given))
        return (given as unknown as PinoMethods)[method]?.(copyWithoutFields(error), line)
      // `console` would print an undefined argument.
      return error === undefined && method === 'debug' ? given.debug?.(line) : given[method]?.(line, error)
    }
  }
}

function isPino(given: object): boolean {
  return Symbol.for('pino.serializers') in given
}

/**
 * Keeps an error's name, message, code, stack and causes. pino would also log every other field, such as the request of
 * an HTTP client with its credentials and body.
 */
function copyWithoutFields(error: Error, causesLeft = CAUSES_MAX): Error {
  const { name, message, stack, cause } = error
  const options = isError(cause) && causesLeft > 0 ? { cause: copyWithoutFields(cause, causesLeft - 1) } : undefined
  return Object.assign(new Error(message, options), { name, stack, code: Reflect.get(error, 'code') })
}

/** A logger that throws or rejects loses its message, and has no other effect. */
export function guardLogger(logger: Logger): Logger {
  const ignore = (): void => {}
  return {
    isEnabled: (...args) => guarded(() => logger.isEnabled(...args), ignore) ?? false,
    log: (...args) => void guarded(() => logger.log(...args), ignore)
  }
}

/** Calls application code that nothing awaits, and passes what it throws or rejects with to `onError`. */
export function guarded<T>(call: () => T, onError: (error: unknown) => void): T | undefined {
  try {
    const result = call()
    if (isPromiseLike(result)) result.then(undefined, onError)
    return result
  } catch (error) {
    onError(error)
    return undefined
  }
}

export function isPromiseLike(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function'
}

function isLogger(given: Logger | LogMethods): given is Logger {
  return 'isEnabled' in given && 'log' in given
}

/** Logs a warning of a consumer or of one of its parts. */
export function warnAsConsumer({ world }: { readonly world: World }, message: string, error?: unknown): void {
  world.logger.log('WARN', 'odradek.client.Consumer', message, error)
}
