// Runs a program with this process's input, output and terminal, forwards signals to it, and returns its exit code as a
// shell would.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { constants } from 'node:os'
import { isatty } from 'node:tty'

const SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2']
const KEYBOARD_SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGQUIT']

interface ChildOptions {
  readonly env: NodeJS.ProcessEnv
  /** Sends SIGTERM to the program. */
  readonly signal: AbortSignal
  readonly report: (message: string) => void
}

export async function runChild([program, ...args]: readonly string[], options: ChildOptions): Promise<number> {
  // Node makes a pipe non-blocking when it first opens it as a stream, and `spawn` undoes that. Opening it later, for a
  // warning, would fail the program's writes with EAGAIN.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})

  try {
    // Listen first, because the program may send a signal at once. Listeners run only after `spawn` has returned.
    let kill = (_signal: NodeJS.Signals): unknown => undefined
    for (const signal of SIGNALS) process.on(signal, () => reachesChildDirectly(signal) || kill(signal))
    const child = spawn(program, args, { env: options.env, stdio: 'inherit' })
    kill = (signal) => child.kill(signal)
    options.signal.addEventListener('abort', () => kill('SIGTERM'))

    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals]
    return code ?? 128 + constants.signals[signal]
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') {
      options.report(`Cannot run ${program}: command not found. Check its name and the PATH.\n`)
      return 127
    }
    options.report(`Cannot run ${program}: ${code === 'EACCES' ? 'it is not an executable file' : message}.\n`)
    return 126
  }
}

/**
 * A terminal sends Ctrl-C to its whole foreground process group. Forwarding it would deliver it twice, and many test
 * runners skip their cleanup at the second one.
 */
function reachesChildDirectly(signal: NodeJS.Signals): boolean {
  if (!KEYBOARD_SIGNALS.includes(signal)) return false
  if (process.platform !== 'linux') return [0, 1, 2].some(isatty)

  const stat = readFileSync('/proc/self/stat', 'utf8')
  const [_state, _parent, group, _session, _terminal, foregroundGroup] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
  return group === foregroundGroup
}
