// Writes server.log in the same location as Kafka's scripts. Standard output remains the primary log, and this file is
// best effort: write errors are ignored, and a slow disk drops lines instead of delaying the node.
import { appendFileSync, mkdirSync, statSync } from 'node:fs'
import { appendFile, rename } from 'node:fs/promises'
import { resolve } from 'node:path'

const FILE_BYTES_MAX = 64 << 20
const PENDING_LENGTH_MAX = 1 << 20
const FILE_MODE = { mode: 0o600 }

/** The folder of log files. */
export function logFolder(): string {
  return resolve(process.env.LOG_DIR || 'logs')
}

/** Returns a function that appends lines. A full file is rotated to server.log.1, replacing the previous one. */
export function openServerLog(folder = logFolder(), fileBytesMax = FILE_BYTES_MAX): (lines: string) => void {
  const path = resolve(folder, 'server.log')
  let fileBytes: number
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    appendFileSync(path, '', FILE_MODE)
    fileBytes = statSync(path).size
  } catch (error) {
    // Services and containers often have no writable directory, so only report the error if LOG_DIR is set.
    if (process.env.LOG_DIR) console.error(`LOG_DIR: ${path} cannot be written: ${(error as Error).message}`)
    return () => {}
  }
  let pending = ''
  let isWriting = false
  const drain = async (): Promise<void> => {
    while (pending !== '') {
      if (fileBytes >= fileBytesMax) {
        await rename(path, `${path}.1`).catch(() => {})
        fileBytes = 0
      }
      const text = pending
      pending = ''
      fileBytes += Buffer.byteLength(text)
      await appendFile(path, text, FILE_MODE).catch(() => {})
    }
    isWriting = false
  }
  // Flush on exit, because the last lines explain why the node stopped.
  process.once('exit', () => {
    try {
      appendFileSync(path, pending, FILE_MODE)
    } catch {}
  })
  return (lines) => {
    if (pending.length < PENDING_LENGTH_MAX) pending += lines
    if (isWriting) return
    isWriting = true
    setImmediate(drain)
  }
}
