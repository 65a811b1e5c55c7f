// The common part of commands that only have options (options.ts), from their arguments to their exit code.
import { OdradekError } from '@odradek/base'
import { withoutOldOptions } from '../zookeeper/old-options.ts'
import { helpTable, type OptionSpec, Options, UsageError } from './options.ts'
import { causeLine, javaError, KAFKA_VERSION, logError, messageOf, type ToolIo } from './tool.ts'

export interface OptionsTool {
  readonly specs: readonly OptionSpec[]
  /** The options with descriptions that are looked up when they are shown. */
  described?(): Promise<readonly OptionSpec[]>
  /** The text above the options in --help, and in the output without arguments. */
  readonly purpose: string
  /**
   * Kafka's tools report an unknown option, or a missing value, in three formats. Undefined means the message alone.
   */
  readonly malformed?: 'with table' | 'as uncaught'
  /** Checks the options. Throws a UsageError for conflicting ones. */
  run(options: Options, io: ToolIo): Promise<number>
}

export async function runOptionsTool(tool: OptionsTool, argv: readonly string[], io: ToolIo): Promise<number> {
  const usage = async (message: string): Promise<number> => {
    io.err(`${message}\n${helpTable((await tool.described?.()) ?? tool.specs)}`)
    return 1
  }
  let options: Options
  try {
    options = new Options(tool.specs, await withoutOldOptions(tool.specs, argv, io))
  } catch (error) {
    // Kafka's tools only recognise --help in valid arguments.
    if (tool.malformed === 'with table') return await usage(messageOf(error))
    io.err(
      `${tool.malformed === 'as uncaught' ? `Exception in thread "main" ${javaError(error)}` : messageOf(error)}\n`
    )
    return 1
  }
  if (argv.length === 0 || options.has('help')) return await usage(tool.purpose)
  if (options.has('version')) {
    io.out(`${KAFKA_VERSION}\n`)
    return 0
  }
  try {
    return await tool.run(options, io)
  } catch (error) {
    if (error instanceof UsageError) return await usage(error.message)
    if (!(error instanceof OdradekError)) throw error
    io.err(`${messageOf(error)}\n${causeLine(error)}`)
    return 1
  }
}

/** Exactly one of several actions must be given. */
export function oneAction<A extends string>(options: Options, actions: readonly A[], message: string): A {
  const [action, ...more] = actions.filter((one) => options.has(one))
  if (action === undefined || more.length > 0) throw new UsageError(message)
  return action
}

/** Prints a failure to standard output and also logs it, as some of Kafka's tools do. */
export async function reportFailure(
  io: ToolIo,
  { what, logger }: { what: string; logger: string },
  work: Promise<void>
): Promise<number> {
  try {
    await work
    return 0
  } catch (error) {
    if (!(error instanceof OdradekError)) throw error
    io.out(`Error while executing ${what} command : ${messageOf(error)}\n`)
    logError(io, `${javaError(error)}\n`, logger)
    return 1
  }
}
