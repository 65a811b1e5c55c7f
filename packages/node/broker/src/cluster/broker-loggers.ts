// Exposes the node's loggers as a config resource. DescribeConfigs returns their levels, and IncrementalAlterConfigs
// changes the levels until the process exits. The error messages match Apache Kafka's.
import { type AlterOp, type ConfigEntry, type ConfigNames, ConfigSource } from '@odradek/config'
import { ErrorCode } from '@odradek/protocol'
import type { LogLevel } from '@odradek/world'
import { LOGGER_NAMES } from './logger-names.ts'

/** The reason why a change of settings is refused. */
export interface ConfigRefusal {
  readonly errorCode: number
  readonly errorMessage: string
}

/** Reads and changes the levels of the node's logger. */
export interface LoggerLevels {
  /** The effective level of every known logger, by name; `root` for those without a level of their own. */
  levels(): ReadonlyMap<string, LogLevel | 'OFF'>
  /** `undefined` gives the logger the level of its parent. */
  setLevel(logger: string, level: LogLevel | undefined): void
}

const ROOT = 'root'
const LEVELS: readonly string[] = ['DEBUG', 'ERROR', 'FATAL', 'INFO', 'TRACE', 'WARN'] satisfies LogLevel[]

/**
 * The levels of all loggers, including those that have not logged yet, and of their packages, such as `kafka.server`.
 */
function allLevels(loggers: LoggerLevels | undefined): ReadonlyMap<string, LogLevel | 'OFF'> {
  const levels = new Map(loggers?.levels())
  const rootLevel = levels.get(ROOT)
  if (rootLevel === undefined) return levels

  for (const logger of [...levels.keys(), ...LOGGER_NAMES]) {
    const parts = logger.split('.')
    let level = rootLevel
    for (let depth = 1; depth <= parts.length; depth++) {
      const name = parts.slice(0, depth).join('.')
      level = levels.get(name) ?? level
      levels.set(name, level)
    }
  }
  return levels
}

export function describeLoggers(loggers: LoggerLevels | undefined, names: ConfigNames): ConfigEntry[] {
  const isAsked = (name: string) => names === null || names === undefined || names.has(name)
  return Array.from(allLevels(loggers))
    .filter(([name]) => isAsked(name))
    .map(([name, value]) => ({
      name,
      value,
      source: ConfigSource.DYNAMIC_BROKER_LOGGER_CONFIG,
      synonyms: [],
      type: 0,
      documentation: '',
      readOnly: false,
      isSensitive: false
    }))
}

/** Applies all operations or none. Undefined means success; with `validateOnly` nothing changes. */
export function alterLoggers(
  loggers: LoggerLevels | undefined,
  ops: readonly AlterOp[],
  validateOnly: boolean
): ConfigRefusal | undefined {
  const known = allLevels(loggers)
  for (const op of ops) {
    const refusal = refuseOp(known, op)
    if (refusal !== undefined) return refusal
  }
  if (!validateOnly) {
    for (const { name, op, value } of ops) loggers?.setLevel(name, op === 'DELETE' ? undefined : (value as LogLevel))
  }
  return undefined
}

function refuseOp(known: ReadonlyMap<string, unknown>, { name, op, value }: AlterOp): ConfigRefusal | undefined {
  if (op === 'APPEND' || op === 'SUBTRACT')
    return {
      errorCode: ErrorCode.INVALID_REQUEST,
      errorMessage: `${op} operation is not allowed for the BROKER_LOGGER resource`
    }
  if (!known.has(name)) return { errorCode: ErrorCode.INVALID_CONFIG, errorMessage: `Logger ${name} does not exist!` }
  if (op === 'DELETE') {
    return name === ROOT
      ? {
          errorCode: ErrorCode.INVALID_REQUEST,
          errorMessage: 'Removing the log level of the root logger is not allowed'
        }
      : undefined
  }
  if (value !== null && LEVELS.includes(value)) return undefined
  const errorMessage = `Cannot set the log level of ${name} to ${value} as it is not a supported log level. Valid log levels are ${LEVELS.join(', ')}`
  return { errorCode: ErrorCode.INVALID_CONFIG, errorMessage }
}
