// Converts the `logger` of `startKafka` to the brokers' own interface.
import type { LogMethods } from '@odradek/client'
import { guardLogger, toLogger } from '@odradek/client/internal'
import type { Logger, LogLevel } from '@odradek/world'

const LEVELS = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL', 'OFF']

/**
 * A `Logger` chooses its own levels. Other loggers cannot report theirs, so they get the messages from `logLevel` up,
 * which spares the brokers a formatted line for each request.
 */
export function toBrokerLogger(given: Logger | LogMethods, logLevel: LogLevel | 'OFF' = 'INFO'): Logger {
  const logger = toLogger(given)
  if (logger === given) return logger

  const isEnabled = (level: LogLevel): boolean => LEVELS.indexOf(level) >= LEVELS.indexOf(logLevel)
  return guardLogger({
    isEnabled,
    log: (level, ...rest) => (isEnabled(level) ? logger.log(level, ...rest) : undefined)
  })
}
