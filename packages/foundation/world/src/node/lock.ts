// The lock of a log directory. Apache Kafka holds an fcntl lock on the whole empty file `.lock`. Odradek takes the same
// lock, so that the two exclude each other. Node has no call for it, but SQLite takes the same kind of lock (LockFileEx
// on Windows) on a database, and an empty file is an empty database: an exclusive transaction that never writes is the
// lock. The kernel drops it with the process, even after kill -9. SQLite knows the locks of its own process, so two
// nodes in one process exclude each other as well. Never open and close the lock file by other means while it is held:
// closing any descriptor drops an fcntl lock.

import { truncate } from 'node:fs/promises'
import { DatabaseSync } from 'node:sqlite'
import { createDiskError } from '../disk-error.ts'

const SQLITE_BUSY = 5
const SQLITE_NOTADB = 26

export async function lockFile(path: string): Promise<{ release(): Promise<void> }> {
  let database = tryLock(path)
  if (database === 'foreign') {
    // The content of the file has no meaning. No process holds the lock, because the error would have been EBUSY.
    await truncate(path, 0)
    database = tryLock(path)
  }
  if (database === 'foreign') throw createDiskError('EIO', 'the lock file keeps changing', path)
  const held = database
  return {
    async release() {
      if (held.isOpen) held.close()
    }
  }
}

function tryLock(path: string): DatabaseSync | 'foreign' {
  let database: DatabaseSync | undefined
  try {
    database = new DatabaseSync(path)
    // The journal stays in memory, so that nothing is written to the lock file or beside it.
    database.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE')
    return database
  } catch (error) {
    database?.close()
    const code = (error as { errcode?: number }).errcode
    if (code === SQLITE_NOTADB) return 'foreign'
    if (code === SQLITE_BUSY) throw createDiskError('EBUSY', 'another live process holds the lock', path, error)
    throw createDiskError('EACCES', `the lock cannot be taken (${(error as Error).message})`, path, error)
  }
}
