// Finds and stops servers on systems without /proc. Each server writes PID.json to a per-user directory, and stops when
// PID.stop appears there. Windows has no signal with which another process could request a graceful shutdown.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeFolder } from '@odradek/world/node'

const POLL_MS = 250

/** Writes this process's PID file, and removes it on exit. */
export function writePidFile(folder: string, note: unknown, onStop: () => void): void {
  const [path, request] = ['json', 'stop'].map((suffix) => join(folder, `${process.pid}.${suffix}`))
  makeFolder(folder, 0o700)
  // Remove a stale stop request for a killed process that had the same PID.
  rmSync(request, { force: true })
  writeFileSync(path, JSON.stringify(note))
  const poll = setInterval(() => {
    if (!existsSync(request)) return
    clearInterval(poll)
    onStop()
  }, POLL_MS).unref()
  process.once('exit', () => removePidFile(folder, process.pid))
}

/** Reads the PID files of running processes, and removes those of killed processes. */
export function readPidFiles<Note>(folder: string): Note[] {
  const names = existsSync(folder) ? readdirSync(folder).filter((name) => /^[1-9]\d*\.json$/.test(name)) : []
  return names.flatMap((name) => {
    const pid = Number.parseInt(name, 10)
    try {
      process.kill(pid, 0)
      return [JSON.parse(readFileSync(join(folder, name), 'utf8')) as Note]
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ESRCH') removePidFile(folder, pid)
      return []
    }
  })
}

/** Unlike a signal, a stop file cannot harm an unrelated process that has reused a killed server's PID. */
export function requestStop(folder: string, pid: number): void {
  writeFileSync(join(folder, `${pid}.stop`), '')
}

function removePidFile(folder: string, pid: number): void {
  try {
    for (const suffix of ['stop', 'json']) rmSync(join(folder, `${pid}.${suffix}`), { force: true })
  } catch {
    // The next reader tries again.
  }
}
