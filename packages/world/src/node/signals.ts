// The signals that stop a process.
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
