// Runs the command of `odradek exec`, and reports one that cannot be started as a shell would.
import { type Ending, runProgram } from '@odradek/cli/run-program'

interface ChildOptions {
  readonly env: NodeJS.ProcessEnv
  /** Sends SIGTERM to the program. */
  readonly signal: AbortSignal
  readonly report: (message: string) => void
}

export async function runChild(command: readonly string[], options: ChildOptions): Promise<Ending> {
  try {
    return await runProgram(command, options)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') {
      options.report(`Cannot run ${command[0]}: command not found. Check its name and the PATH.\n`)
      return { code: 127 }
    }
    options.report(`Cannot run ${command[0]}: ${code === 'EACCES' ? 'it is not an executable file' : message}.\n`)
    return { code: 126 }
  }
}
