// The signals that stop a process.
const STOP_SIGNALS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGBREAK']

const SAME_REQUEST_MS = 1000

/** Resolves at the next signal that stops a node cleanly. Another signal after it ends the process. */
export function nextSignal(): Promise<NodeJS.Signals> {
  return new Promise((resolveSignal) => {
    const onSignal = (signal: NodeJS.Signals) => {
      for (const name of STOP_SIGNALS) process.off(name, onSignal)
      resolveSignal(signal)
    }
    for (const name of STOP_SIGNALS) process.on(name, onSignal)
  })
}

/** Acts as a SIGTERM to this process. On Windows a real one would end it without calling its listeners. */
export function signalStop(): void {
  if (!process.emit('SIGTERM', 'SIGTERM')) process.kill(process.pid, 'SIGTERM')
}

/** One request may arrive as several signals: a process group receives it at once, and launchers forward theirs. */
export function atNextSignal(end: () => void): void {
  const since = performance.now()
  const onSignal = () => {
    if (performance.now() - since > SAME_REQUEST_MS) end()
  }
  for (const name of STOP_SIGNALS) process.on(name, onSignal)
}
