// The files of the join logs in one task's folder. Only the checkpoints in LMDB say which files exist and how long they
// are. A file is therefore synced before a checkpoint lists its bytes, and is deleted after no checkpoint lists it.
import { errorText } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import type { BlockingFile, World } from '@odradek/world'
import type { FileWrite } from './join-file.ts'
import { JoinLog, type LogFiles, type SavedLog } from './join-log.ts'

const JOIN_FILE_PREFIX = 'stores.mdb-join-'
/** Bounds the file descriptors of a task. */
const OPEN_FILES_MAX = 32

export class JoinFolder implements LogFiles {
  readonly #disk: World['disk']
  readonly #folder: string
  readonly #opened = new Map<number, BlockingFile>()
  /** The files that may exist. An id is not used again while the folder is open, because deletions run later. */
  readonly #ids = new Set<number>()
  #nextId = 0
  #deleting: Promise<void> = Promise.resolve()
  readonly logs = new Map<string, JoinLog>()
  rowsMax: number | undefined

  constructor(disk: World['disk'], folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  /** `listed`: the ids in the checkpoints. Other files are left from a crash, or from a store that was emptied. */
  async start(listed: readonly number[]): Promise<void> {
    for (const name of await this.#disk.readdir(this.#folder)) {
      const id = name.startsWith(JOIN_FILE_PREFIX) ? Number(name.slice(JOIN_FILE_PREFIX.length)) : Number.NaN
      if (Number.isInteger(id)) this.#ids.add(id)
    }
    for (const id of [...this.#ids, ...listed]) this.#nextId = Math.max(this.#nextId, id + 1)
    this.deleteExcept(listed)
  }

  /** Throws a RangeError if a file is missing or truncated. */
  load(saved: SavedLog | undefined): JoinLog {
    try {
      return new JoinLog(this, saved)
    } catch (error) {
      const { cause } = error as { cause?: { code?: string } }
      throw cause instanceof RangeError || cause?.code === 'ENOENT' ? new RangeError(errorText(cause)) : error
    }
  }

  nextId(): number {
    return this.#nextId++
  }

  readonly read = (id: number, position: number, target: Buffer): void => {
    try {
      if (this.#open(id).read(position, target) < target.length) throw new RangeError(`${this.#path(id)} is truncated`)
    } catch (cause) {
      const message = `${this.#path(id)} cannot be read (${errorText(cause)}): if it is damaged, delete the folder and let stores be restored`
      const details = { code: 'STATE_STORE_FAILED', message, cause, retriable: false } as const
      throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, details)
    }
  }

  #open(id: number): BlockingFile {
    const known = this.#opened.get(id)
    if (known !== undefined) return known
    if (this.#opened.size === OPEN_FILES_MAX) this.#close(this.#opened.keys().next().value as number)
    const file = this.#blocking.open(this.#path(id))
    this.#opened.set(id, file)
    return file
  }

  #close(id: number): void {
    this.#opened.get(id)?.close()
    this.#opened.delete(id)
  }

  /** Call it right after the `checkpoint` of each log. */
  pendingWrites(): Map<number, FileWrite> {
    const writes = new Map<number, FileWrite>()
    for (const file of [...this.logs.values()].flatMap((log) => log.files())) {
      const write = file.pendingWrite()
      if (write === undefined) continue
      writes.set(file.id, write)
      this.#ids.add(file.id)
    }
    return writes
  }

  async write(writes: ReadonlyMap<number, FileWrite>): Promise<void> {
    for (const [id, { position, buffers }] of writes) {
      const file = await this.#disk.open(this.#path(id), 'create')
      try {
        await file.write(position, buffers)
        await file.sync()
      } finally {
        await file.close()
      }
    }
    if (writes.values().some(({ position }) => position === 0)) await this.#disk.syncDir(this.#folder)
    for (const write of writes.values()) write.onWritten()
  }

  writeBlocking(writes: ReadonlyMap<number, FileWrite>): void {
    for (const [id, write] of writes) {
      this.#blocking.writeDurably(this.#path(id), write.position, write.buffers)
      write.onWritten()
    }
  }

  /** `listed`: the ids in the checkpoints on disk. After a failure, the next `start` deletes the file. */
  deleteExcept(listed: readonly number[]): void {
    const inUse = [...this.logs.values()].flatMap((log) => log.files().map(({ id }) => id))
    for (const id of this.#ids.difference(new Set([...listed, ...inUse]))) {
      this.#ids.delete(id)
      this.#close(id)
      this.#deleting = this.#deleting.then(() => this.#disk.unlink(this.#path(id))).catch(() => undefined)
    }
  }

  get hasFiles(): boolean {
    return this.#ids.size > 0
  }

  async close(): Promise<void> {
    for (const log of this.logs.values()) log.clear()
    for (const id of this.#opened.keys()) this.#close(id)
    await this.#deleting
  }

  get #blocking(): NonNullable<World['disk']['blocking']> {
    const { blocking } = this.#disk
    if (blocking === undefined) throw new RangeError('this disk has no blocking access')
    return blocking
  }

  #path(id: number): string {
    return `${this.#folder}/${JOIN_FILE_PREFIX}${id}`
  }
}
