// The signals that stop a process.
import { realImmediate, realTimeout } from './real-time.ts'

const STOP_SIGNALS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGBREAK']

const SAME_REQUEST_MS = 1000

/** Resolves on the next shutdown signal. A second signal terminates the process. */
export function nextSignal(): Promise<NodeJS.Signals> {
  return new Promise((resolveSignal) => {
    const onSignal = (signal: NodeJS.Signals) => {
      for (const name of STOP_SIGNALS) process.off(name, onSignal)
      resolveSignal(signal)
    }
    for (const name of STOP_SIGNALS) process.on(name, onSignal)
  })
}

/** Emulates a SIGTERM. On Windows, a real SIGTERM would terminate the process without calling its listeners. */
export function signalStop(): void {
  if (!process.emit('SIGTERM', 'SIGTERM')) process.kill(process.pid, 'SIGTERM')
}

/**
 * Calls `end` on a further shutdown signal. Signals in the first second are ignored, because one stop request can
 * arrive several times: through the process group, and forwarded by launchers.
 */
export function atNextSignal(end: () => void): void {
  const since = performance.now()
  const onSignal = () => {
    if (performance.now() - since > SAME_REQUEST_MS) end()
  }
  for (const name of STOP_SIGNALS) process.on(name, onSignal)
}

/**
 * Calls `stop` at the first signal that stops or restarts an application, including nodemon's SIGUSR2. After the first
 * second, Ctrl-C exits. Other signals never do, because a file watcher sends one for each save.
 */
export function atApplicationStop(stop: () => void): void {
  let state: 'running' | 'stopping' | 'interruptible' = 'running'
  const allowInterrupt = () => {
    state = 'interruptible'
  }
  const onSignal = (signal: NodeJS.Signals) => {
    if (state === 'interruptible' && signal === 'SIGINT') process.exit(130)
    if (state !== 'running') return

    state = 'stopping'
    // If `stop` blocks the event loop, the timer is due before a forwarded copy of this signal is delivered. The
    // immediate runs after that delivery.
    realTimeout(() => realImmediate(allowInterrupt), SAME_REQUEST_MS).unref()
    stop()
  }
  for (const name of [...STOP_SIGNALS, 'SIGUSR2'] as const) process.on(name, () => onSignal(name))
}
