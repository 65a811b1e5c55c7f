// npm runs a command in a shell, and a signal to npm or the shell does not reach the command: `kill` of `npx odradek`
// would leave the broker running. The command therefore sends itself SIGTERM when either of them ends. (A shell that
// alone gets SIGINT keeps waiting; Ctrl-C signals all three.)
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'

const INTERVAL_MS = 250

export function endWithNpm() {
  // For `yarn odradek`, Yarn 1 has no script and names the command as the event.
  const { npm_lifecycle_script: script, npm_lifecycle_event: event } = process.env
  if (!isOnlyCommandOf(script ?? event ?? '')) return
  const parent = process.ppid
  const npm = parentOfShell(parent)
  let hasListened = false
  const watch = setInterval(() => {
    const listens = process.listenerCount('SIGTERM') > 0
    hasListened ||= listens
    if (process.ppid === parent && (npm === undefined || isRunning(npm))) return
    clearInterval(watch)
    // A command that has removed its signal listener has already received a signal and is stopping.
    if (listens || !hasListened) process.kill(process.pid, 'SIGTERM')
  }, INTERVAL_MS).unref()
}

/** In a script with further commands (`odradek & sleep 2 && …`), this command may be meant to outlive the script. */
function isOnlyCommandOf(script) {
  const command = script.split(/\s+/).find((word) => !/^(\w+=.*)?$/.test(word)) ?? ''
  return !/[&;|\n]/.test(script) && nameOf(command) === nameOf(process.argv[1])
}

const nameOf = (path) => basename(path.replace(/['"]/g, '')).replace(/\.\w+$/, '')

/** Returns undefined when the parent is npm itself, because most shells exec a single command. */
function parentOfShell(pid) {
  try {
    return (
      Number(/^\d+ \((?:ba|da|a|z|k)?sh\) \w (\d+)/.exec(readFileSync(`/proc/${pid}/stat`, 'utf8'))?.[1]) || undefined
    )
  } catch {
    return undefined
  }
}

function isRunning(pid) {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return /** @type {NodeJS.ErrnoException} */ (error).code === 'EPERM'
  }
}
