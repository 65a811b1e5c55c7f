// Starts, monitors and stops a server's child processes: its services, the batch checker, the brokers of a local
// cluster and Connect tasks. `ended` reports every kind of exit exactly once, including a failure to start.
import type { ChildProcess, ForkOptions, Serializable } from 'node:child_process'
import type { Socket } from 'node:net'
import { dirname, extname, join } from 'node:path'
import type { Readable } from 'node:stream'
import { errorText } from '@odradek/base'

export const SERVICE_HEAP_BYTES_MAX = 512 * 2 ** 20
/** A grandchild process may keep the child's pipes open, so the wait for them to close is limited. */
const LAST_OUTPUT_MS = 1000

export interface ChildOptions extends Pick<ForkOptions, 'detached' | 'execArgv' | 'serialization' | 'stdio'> {
  readonly args?: readonly string[]
  readonly heapBytesMax?: number
}

/** Resolves a program of this package, such as `console/console-process`, in both a checkout and a built package. */
export const programPath = (name: string): string =>
  join(import.meta.dirname, '..', name + extname(import.meta.filename))

export class Child {
  readonly #process: ChildProcess | undefined
  /** Node sends one socket at a time, and drops the callbacks of the queued ones if the process exits. */
  readonly #unsentSockets = new Set<Socket>()
  /** Resolves to the signal, to `exit code N`, or to the reason why the process has not started. */
  readonly ended: Promise<string>

  constructor(program: string, options: ChildOptions = {}) {
    try {
      this.#process = startProcess(program, options)
      this.ended = awaitEnd(this.#process)
      void this.ended.then(() => {
        for (const socket of this.#unsentSockets) socket.destroy()
      })
    } catch (error) {
      // Node throws some startup failures, such as a lack of memory, and emits the others.
      this.ended = Promise.resolve(errorText(error))
    }
  }

  get pid(): number | undefined {
    return this.#process?.pid
  }

  output(descriptor: number): Readable | undefined {
    return (this.#process?.stdio?.[descriptor] as Readable | null) ?? undefined
  }

  on<Message>(event: 'message', listener: (message: Message) => void): void {
    this.#process?.on(event, (message) => listener(message as Message))
  }

  /** A message to a process that has exited is dropped. */
  send(message: Serializable): void {
    this.#process?.send?.(message, () => {})
  }

  /** The child receives a duplicate descriptor, so closing the parent's socket does not close the connection. */
  handOver(socket: Socket): void {
    const release = (): void => {
      this.#unsentSockets.delete(socket)
      socket.destroy()
    }
    this.#unsentSockets.add(socket)
    if (this.#process?.connected) this.#process.send('connection', socket, { keepOpen: true }, release)
    else release()
  }

  /** Asks a child that has called `endWithParent` to exit. */
  disconnect(): void {
    if (this.#process?.connected) this.#process.disconnect()
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    if (this.pid !== undefined) this.#process?.kill(signal)
    await this.ended
  }
}

function startProcess(
  program: string,
  { args = [], execArgv = [], heapBytesMax, ...options }: ChildOptions
): ChildProcess {
  // An import would slow every node's startup.
  const { fork } = process.getBuiltinModule('node:child_process')
  const cache = process.getBuiltinModule('node:module').getCompileCacheDir?.()
  return fork(program, args, {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    ...options,
    execArgv: [
      // The child must not inherit --inspect, because the debugger port is already in use.
      ...execArgv.filter((flag) => !flag.startsWith('--inspect')),
      ...(heapBytesMax === undefined ? [] : [`--max-old-space-size=${Math.ceil(heapBytesMax / 2 ** 20)}`]),
      '--disable-warning=ExperimentalWarning'
    ],
    env: cache === undefined ? process.env : { NODE_COMPILE_CACHE: dirname(cache), ...process.env }
  })
}

function awaitEnd(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    child.on('error', (error) => child.pid === undefined && resolve(error.message))
    child.once('exit', (code, signal) => {
      const end = (): void => {
        clearTimeout(timer)
        for (const pipe of child.stdio) pipe?.destroy()
        resolve(signal ?? `exit code ${code}`)
      }
      const timer = setTimeout(end, LAST_OUTPUT_MS)
      child.once('close', end)
    })
  })
}

/** Supervises one process of a service, starting it on demand and again after it exits. */
export class Supervisor {
  readonly #start: () => Child
  readonly #onLost: (reason: string) => void
  #child: Child | undefined

  /** `onLost` is not called for a process that was released. */
  constructor({ start, onLost }: { start(): Child; onLost(reason: string): void }) {
    this.#start = start
    this.#onLost = onLost
  }

  get running(): Child | undefined {
    return this.#child
  }

  ensureStarted(): Child {
    if (this.#child !== undefined) return this.#child
    const child = this.#start()
    this.#child = child
    void child.ended.then((reason) => {
      if (this.release(child) !== undefined) this.#onLost(reason)
    })
    return child
  }

  /**
   * Stops supervising the process and returns it; the caller must terminate it. Returns undefined if `child` has
   * already exited or been released.
   */
  release(child = this.#child): Child | undefined {
    if (child !== this.#child) return undefined
    this.#child = undefined
    return child
  }
}

/** Called by a child, which then exits when its parent exits or disconnects. */
export function endWithParent(): void {
  process.on('disconnect', () => process.exit())
  // Terminals and service managers signal the whole process group, but the parent decides the shutdown order.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK']) process.on(signal, () => {})
}

/** Lets Linux kill this process when its parent exits, even if its event loop is blocked. */
export function dieWithParent(): void {
  if (process.platform !== 'linux') return
  const [PR_SET_PDEATHSIG, SIGKILL] = [1, 9n]
  try {
    const signatures = { prctl: { arguments: ['i32', 'u64'], return: 'i32' } } as const
    const { lib, functions } = process.getBuiltinModule('node:ffi').dlopen('libc.so.6', signatures)
    functions.prctl(PR_SET_PDEATHSIG, SIGKILL)
    lib.close()
  } catch {
    // Older Node versions have no node:ffi. The process then exits when it notices that its IPC channel has closed.
  }
}
