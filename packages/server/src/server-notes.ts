// How servers are found and stopped where the system has no /proc: each keeps a note in a folder of its user, and stops
// when a request appears beside it. Windows has no signal by which another process could ask for a clean stop.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeFolder } from '@odradek/world/node'

const POLL_MS = 250

/** Keeps the note of this process until it exits. */
export function keepNote(folder: string, note: unknown, onStop: () => void): void {
  const [path, request] = ['json', 'stop'].map((suffix) => join(folder, `${process.pid}.${suffix}`))
  makeFolder(folder, 0o700)
  // A killed process may have had this id.
  rmSync(request, { force: true })
  writeFileSync(path, JSON.stringify(note))
  const poll = setInterval(() => {
    if (!existsSync(request)) return
    clearInterval(poll)
    onStop()
  }, POLL_MS).unref()
  process.once('exit', () => removeNote(folder, process.pid))
}

/** The notes of running processes. Those of killed ones are removed. */
export function readNotes<Note>(folder: string): Note[] {
  const names = existsSync(folder) ? readdirSync(folder).filter((name) => /^[1-9]\d*\.json$/.test(name)) : []
  return names.flatMap((name) => {
    const pid = Number.parseInt(name, 10)
    try {
      process.kill(pid, 0)
      return [JSON.parse(readFileSync(join(folder, name), 'utf8')) as Note]
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ESRCH') removeNote(folder, pid)
      return []
    }
  })
}

/** Unlike a signal, this cannot harm a process that has inherited the id of a killed server. */
export function requestStop(folder: string, pid: number): void {
  writeFileSync(join(folder, `${pid}.stop`), '')
}

function removeNote(folder: string, pid: number): void {
  try {
    for (const suffix of ['stop', 'json']) rmSync(join(folder, `${pid}.${suffix}`), { force: true })
  } catch {
    // The next reader tries again.
  }
}
