// The directories of a node that an offline command works on.
import { OdradekError } from '@odradek/base'
import { type MetaProperties, readMetaProperties } from '@odradek/storage'
import { type Disk, systemErrorCode } from '@odradek/world'

export const refused = (message: string): OdradekError => new OdradekError('RECOVERY_REFUSED', message)

export async function readIdentity(disk: Disk, directory: string): Promise<MetaProperties> {
  const identity = await readMetaProperties(disk, directory)
  if (identity === undefined) throw refused(`${directory} has no meta.properties, so it is not a node's data directory`)
  return identity
}

/** Holds the locks of the directories during `work`, so that the node neither runs nor starts. */
export async function whileStopped<T>(disk: Disk, directories: readonly string[], work: () => Promise<T>): Promise<T> {
  const locks: { release(): Promise<void> }[] = []

  try {
    for (const directory of directories) {
      await readIdentity(disk, directory)
      const lock = await disk.lock(`${directory}/.lock`).catch((error: unknown) => {
        throw systemErrorCode(error) === 'EBUSY' ? refused(`The node in ${directory} is running: stop it first`) : error
      })
      locks.push(lock)
    }
    return await work()
  } finally {
    for (const lock of locks) await lock.release()
  }
}
