// Stores a format as one archive that depends on neither the machine nor the date.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { ROOT } from '../releases.ts'
import { createScratchFolder, readJson, type StoredFormat, writeJson } from './format.ts'

const UPGRADE_DURATION_MS = 60_000

/**
 * Both functions of the format run in a temporary working directory. `verify` finds there what `record` has left, and
 * its clock starts a minute after the recording, so that no record, token or delay ever expires.
 */
export function archived(format: StoredFormat): StoredFormat {
  const file = `${format.name}.tar.gz`
  return {
    ...format,
    record: (folder) =>
      inScratchFolder(async (scratch) => {
        await format.record(scratch)
        writeJson('recorded-at.json', Date.now())
        writeFileSync(join(folder, file), pack(scratch))
      }),
    verify: (folder, t) =>
      inScratchFolder(async (scratch) => {
        execFileSync('tar', ['--no-same-owner', '-xzf', join(folder, file)], { stdio: 'pipe' })
        using _clock = setClock(readJson<number>('recorded-at.json') + UPGRADE_DURATION_MS)
        await format.verify(scratch, t)
      })
  }
}

export function pack(scratch: string): Buffer {
  const args = ['--format=ustar', '--owner=0', '--group=0', '--numeric-owner', '-cf', '-', '.']
  const archive = execFileSync('tar', args, { cwd: scratch, maxBuffer: 2 ** 30 })
  for (const path of [basename(scratch), ROOT])
    assert.ok(!archive.includes(path), `the fixture contains the path ${path}`)
  return gzipSync(archive, { level: 9 })
}

/** A queue stores the stack of a job's error, which would contain the path of the checkout. */
export function withPortableStack(error: Error): Error {
  return Object.assign(error, { stack: `${error}\n    at handler (file:///app/worker.js:1:1)` })
}

async function inScratchFolder(action: (scratch: string) => Promise<void>): Promise<void> {
  using scratch = createScratchFolder()
  const original = process.cwd()
  process.chdir(scratch.path)
  await action(scratch.path).finally(() => process.chdir(original))
}

/** Unlike the mock timers of node:test, this clock keeps running. */
export function setClock(startMs: number): Disposable {
  const { now } = Date
  const shiftMs = startMs - now()
  Date.now = () => now() + shiftMs
  return { [Symbol.dispose]: () => void Object.assign(Date, { now }) }
}
