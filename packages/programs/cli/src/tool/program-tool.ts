// The common part of Kafka's newer programs without sub-commands (command-line.ts), from their arguments to their exit
// code.
import { readSettings, type Settings } from './clients.ts'
import { type Arguments, parseCommandLine, programHelp, programUsageError, UsageError } from './command-line.ts'
import type { CommandLine } from './command-line-definition.ts'
import { javaError, messageOf, type ToolIo } from './tool.ts'

export async function runProgram(
  line: CommandLine,
  argv: readonly string[],
  io: ToolIo,
  run: (args: Arguments) => Promise<number>
): Promise<number> {
  if (argv.length === 0) {
    io.out(programHelp(line))
    return 0
  }
  try {
    const parsed = parseCommandLine(line, argv)
    if (!('help' in parsed)) return await run(parsed.arguments)
    io.out(parsed.help)
    // Kafka's tools have this exit code too.
    return 1
  } catch (error) {
    io.err(error instanceof UsageError ? `${error.message}\n` : `Exception in thread "main" ${javaError(error)}\n`)
    return 1
  }
}

export async function fileSettings(line: CommandLine, path: string | undefined, io: ToolIo): Promise<Settings> {
  try {
    return await readSettings(path, io)
  } catch (error) {
    throw programUsageError(line, messageOf(error))
  }
}
