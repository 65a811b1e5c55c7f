// Rejects a second command on a table without a catalog. The table would stay correct, but the two writers would keep
// conflicting.

import { sleep, systemErrorCode, type World } from '@odradek/world'
import { DiskFiles, diskPath } from '../table/disk-files.ts'
import { type Files, ignoreMissing } from '../table/files.ts'

const RENEW_MS = 3000
const WATCH_SECONDS = 10

export async function lockTable(world: World, files: Files, location: string): Promise<AsyncDisposable> {
  const refusal = new Error(`another odradek table is writing to ${location}`)
  if (!(files instanceof DiskFiles)) return await lease(world, files, `${location}/.writer`, refusal)
  await files.makeFolder(diskPath(location))
  const lock = await world.disk.lock(`${diskPath(location)}/.lock`).catch((error) => {
    throw systemErrorCode(error) === 'EBUSY' ? refusal : error
  })
  return { [Symbol.asyncDispose]: () => lock.release() }
}

/** S3 has no locks. A writer keeps changing an object, so one that stays the same was left by a dead writer. */
async function lease(world: World, files: Files, location: string, refusal: Error): Promise<AsyncDisposable> {
  const read = () => files.read(location).catch(ignoreMissing)
  const seen = (await files.create(location, world.random.bytes(16))) ? undefined : await read()
  for (let second = 0; seen !== undefined && second < WATCH_SECONDS; second++) {
    await sleep(world, 1000)
    if ((await read())?.equals(seen) === false) throw refusal
  }
  const abort = new AbortController()
  const renew = async (): Promise<void> => {
    while (!abort.signal.aborted)
      await Promise.allSettled([files.replace(location, world.random.bytes(16)), sleep(world, RENEW_MS, abort.signal)])
  }
  const renewing = renew()
  return {
    async [Symbol.asyncDispose]() {
      abort.abort()
      await renewing
      await files.remove(location).catch(() => undefined)
    }
  }
}
