// Stores on disk. Each task has a folder with one LMDB environment, which has one database for each map, and with the
// files of its join logs. The `lmdb` package is optional.

import { assert, errorText } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { TimeSlices } from '../../thread/time-slices.ts'
import { fromLatin1, longText } from '../bytes.ts'
import { CheckpointDetails, decideReuse, listedJoinFiles } from '../checkpoint.ts'
import type { FileWrite } from '../join/join-file.ts'
import { JoinFolder } from '../join/join-folder.ts'
import { JOIN_FORMAT, type JoinLog } from '../join/join-log.ts'
import type { SortedBytes } from '../sorted-bytes.ts'
import type { StoreBuilder } from '../state-store.ts'
import { type Checkpoints, MemoryStorage, type TaskStorage } from '../task-storage.ts'
import type { UnloggedStore } from '../unlogged-data.ts'
import { DiskBytes } from './disk-bytes.ts'
import { isTruncated } from './lmdb-file.ts'
import { type Database, LmdbMap, MAP_ENCODING } from './lmdb-map.ts'
import { Staging } from './staging.ts'

export type Lock = Awaited<ReturnType<World['disk']['lock']>>

interface RootDatabase extends Database {
  openDB<Key = Buffer>(settings: object): Database<Key>
  transactionSync(action: () => void): unknown
  batch(action: () => void): Promise<unknown>
  close(): Promise<void>
}

type Put = readonly [database: Database, key: Buffer, text: string]

/** The content of one commit. */
interface Pending {
  readonly maps: readonly DiskBytes[]
  readonly moved: readonly Put[]
  /** They must be durable before `moved`. */
  readonly joinWrites: ReadonlyMap<number, FileWrite>
}

interface OpenOptions {
  /** The folder's lock, if the caller already holds it. */
  readonly held?: Lock
  /** The stores in the folder that no topic can restore. */
  readonly unlogged?: readonly string[]
  /** For tests: the number of entries in a file of a join log. */
  readonly joinRowsMax?: number
}

export const STORES_FILE = 'stores.mdb'
const optionalPackage = 'lmdb'
const STATE_STORE_FAILED = 'STATE_STORE_FAILED'
/** A key that no store name can have. */
const LAYOUT_KEY = Buffer.from([0])

/** Version of the layout of a task's folder. */
const LAYOUT = '1'
/** The maximum number of databases in a task's environment. */
const MAPS_MAX = 256
/** Another instance that owned the task may still be closing its folder. */
const LOCK_TRIES = 100
const LOCK_PAUSE_MS = 100
/** Matches an offset, or a global store's topic followed by its offsets. */
const CHECKPOINT = /^(\d+|\S+( \d+)+)$/
const NOTHING_READ = /^(0|\S+( 0)+)$/
/**
 * The position of a store during its first merge. No release parses it as a checkpoint, so every release rebuilds the
 * store.
 */
const INCOMPLETE = 'incomplete'
/** The format of a join's store whose entries are all in its sorted map. Every release reads it. */
const WINDOW_FORMAT = 'window'

export class DiskStorage implements TaskStorage {
  readonly #root: RootDatabase
  readonly #folder: string
  readonly #positions: Database
  readonly #emptyKeys: Database
  /** The format and the checkpoint details of each store, and the folder's layout under the empty name. */
  readonly #formats: Database
  readonly #newFormats = new Map<string, string>()
  readonly #maps = new Map<string, DiskBytes[]>()
  readonly #details = new Map<string, CheckpointDetails>()
  /** The stores that are rebuilt. Each of their maps is emptied when it opens. */
  readonly #discarded = new Set<string>()
  readonly memory = new MemoryStorage()
  readonly #release: () => Promise<void>
  readonly #staging: Staging
  readonly #joins: JoinFolder
  readonly #world: World
  readonly #slices: TimeSlices
  readonly #hasWriterThread: boolean
  readonly #closing = new AbortController()
  #batch: Promise<unknown> | undefined

  private constructor(world: World, folder: string, root: RootDatabase, release: () => Promise<void>) {
    this.#slices = new TimeSlices(world)
    this.#hasWriterThread = world.isSimulated !== true
    this.#staging = new Staging(world.disk, folder, this.#slices)
    this.#joins = new JoinFolder(world.disk, folder)
    this.#world = world
    this.#folder = folder
    this.#root = root
    this.#positions = this.#database('positions')
    this.#formats = this.#database('formats')
    this.#emptyKeys = this.#database('empty-keys')
    this.#release = release
    this.#requireLayout()
  }

  /**
   * Throws INVALID_CONFIG when `lmdb` is not installed. Waits for the lock of the folder. A truncated file starts
   * empty.
   */
  static async open(world: World, folder: string, options: OpenOptions = {}): Promise<DiskStorage> {
    const { held, unlogged = [], joinRowsMax } = options
    const lock = held ?? (await acquireLock(world, folder))
    let root: RootDatabase | undefined
    try {
      await dropIfTruncated(world, folder, unlogged)
      root = await openEnvironment(folder)
      const storage = new DiskStorage(world, folder, root, () => lock.release())
      await storage.#staging.deleteAll()
      storage.#joins.rowsMax = joinRowsMax
      await storage.#joins.start(storage.#listedJoinFiles())
      return storage
    } catch (error) {
      await root?.close().catch(() => undefined)
      await lock.release()
      throw root === undefined || error instanceof KafkaError ? error : openFailure(folder, error)
    }
  }

  get unwrittenBytes(): number {
    let bytes = 0
    for (const maps of this.#maps.values()) {
      for (const map of maps) bytes += map.unwrittenBytes + (map.joinLog?.unwrittenBytes ?? 0)
    }
    return bytes
  }

  get unwrittenCount(): number {
    let count = 0
    for (const maps of this.#maps.values()) {
      for (const map of maps) count += map.unwrittenCount
    }
    return count
  }

  /** The sum of the changelog offsets on disk. */
  get offsetSum(): number {
    return [...this.#positions.getRange({})].reduce((sum, { value }) => sum + (Number(value) || 0), 0)
  }

  #requireLayout(): void {
    const layout = String(this.#formats.getBinary(LAYOUT_KEY) ?? LAYOUT)
    if (layout === LAYOUT) {
      this.#newFormats.set('', LAYOUT)
      return
    }
    const message = `${this.#folder} was written by another version (its layout is ${layout}, not ${LAYOUT}): use that version, or delete the folder and let stores be restored`
    throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: STATE_STORE_FAILED, message, retriable: false })
  }

  open(store: StoreBuilder, part: string | undefined, isRestorable = store.changelog !== undefined): SortedBytes {
    if (!store.isPersistent) return this.memory.open(store, part)
    const hasLog = store.format === JOIN_FORMAT && isRestorable && this.#world.disk.blocking !== undefined
    const format = store.format === JOIN_FORMAT && !hasLog ? WINDOW_FORMAT : store.format
    if (format === WINDOW_FORMAT && !isRestorable) this.#moveJoinLogToMap(store.name)

    const name = `store:${store.name}${part === undefined ? '' : `:${part}`}`
    const map = new DiskBytes(this.#openMap(name))
    this.#maps.set(store.name, [...(this.#maps.get(store.name) ?? []), map])
    const position = this.readCheckpoint(store.name) ?? '0'
    const details = this.details(store.name, position)
    map.owner = { details, hasChangelog: isRestorable, clear: () => this.clear(store.name) }

    const layout = { stored: this.#storedFormat(store.name), current: format }
    const isLogDamaged = hasLog && !this.#openJoinLog(store.name, map)
    const decision = decideReuse({
      hasChangelog: isRestorable,
      isUnreadable: isLogDamaged || !CHECKPOINT.test(position),
      // The segments in the sorted map stay there until they expire.
      layout: hasLog && layout.stored === WINDOW_FORMAT ? undefined : layout
    })
    if (layout.current !== undefined && layout.stored !== layout.current) {
      if (!isRestorable && layout.stored !== undefined) {
        const message = `The store ${store.name} in ${this.#folder} was a ${layout.stored} store and is a ${layout.current} store now, and has no changelog to be restored from: give it another name, or delete the folder`
        throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: STATE_STORE_FAILED, message, retriable: false })
      }
      this.#newFormats.set(store.name, layout.current)
    }

    if (decision !== 'reuse') this.#discarded.add(store.name)
    if (this.#discarded.has(store.name)) this.clear(store.name)
    return map
  }

  #storedFormat(store: string): string | undefined {
    return this.#formats.getBinary(Buffer.from(store))?.toString()
  }

  /** Returns false if the map has received an empty log instead of its damaged one. */
  #openJoinLog(store: string, map: DiskBytes): boolean {
    let log: JoinLog | undefined
    try {
      log = this.#loadJoinLog(store, this.details(store))
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      const message = `The store ${store} in ${this.#folder} is restored from its changelog: ${error.message}`
      this.#world.logger.log('WARN', 'odradek.streams', message)
    }
    map.joinLog = log ?? this.#joins.load(undefined)
    this.#joins.logs.set(store, map.joinLog)
    return log !== undefined
  }

  /** Throws a RangeError if the log is damaged. */
  #loadJoinLog(store: string, { joinLog }: CheckpointDetails): JoinLog {
    const hasPosition = this.#positions.getBinary(Buffer.from(store)) !== undefined
    if (joinLog === undefined && hasPosition && this.#storedFormat(store) === JOIN_FORMAT)
      throw new RangeError('its checkpoint lists no files')
    return this.#joins.load(joinLog)
  }

  /**
   * For a store that is not open, and whose changelog may have been disabled. Its only copy must be in LMDB, where an
   * earlier release finds it, and where one transaction can move it.
   */
  #moveJoinLogToMap(store: string): void {
    if (this.#storedFormat(store) !== JOIN_FORMAT) return
    const position = this.#positions.getBinary(Buffer.from(store))?.toString() ?? '0'
    const details = CheckpointDetails.decode(this.#formats.getBinary(detailsKey(store))?.toString(), position)
    const map = this.#openMap(`store:${store}`)
    try {
      const log = this.#loadJoinLog(store, details)
      details.joinLog = undefined
      this.#root.transactionSync(() => {
        for (const segment of log.segmentNumbers()) {
          for (const [key, value] of log.inAnyOrder(segment)) map.put(fromLatin1(longText(segment) + key), value)
        }
        this.#formats.put(keyOfFormat(store), Buffer.from(WINDOW_FORMAT))
        this.#formats.put(detailsKey(store), Buffer.from(details.encode(position) ?? '{}'))
      })
    } catch (cause) {
      throw cause instanceof RangeError ? openFailure(this.#folder, cause) : this.#writeFailure(cause)
    }
  }

  #listedJoinFiles(): number[] {
    return this.storeNames().flatMap((store) => listedJoinFiles(this.#formats.getBinary(detailsKey(store))?.toString()))
  }

  #deleteUnlistedJoinFiles(): void {
    if (this.#joins.hasFiles) this.#joins.deleteExcept(this.#listedJoinFiles())
  }

  details(store: string, position?: string): CheckpointDetails {
    if (position !== undefined && !this.#details.has(store)) {
      const saved = this.#formats.getBinary(detailsKey(store))?.toString()
      this.#details.set(store, CheckpointDetails.decode(saved, position))
    }
    return this.#details.get(store) ?? this.memory.details(store)
  }

  isOnDisk(store: string): boolean {
    return this.#maps.has(store)
  }

  readCheckpoint(store: string): string | undefined {
    return this.#maps.has(store)
      ? this.#positions.getBinary(Buffer.from(store))?.toString()
      : this.memory.readCheckpoint(store)
  }

  storeOffset(store: string): number {
    return Number(this.readCheckpoint(store) ?? 0)
  }

  hasDurableEntries(store: string): boolean {
    const hasFiles = this.#details.get(store)?.joinLog?.files.length
    return Boolean(hasFiles || this.#maps.get(store)?.some((map) => map.hasDurableEntries()))
  }

  isStaged(store: string): boolean {
    return this.#staging.has(store)
  }

  /** Staged stores keep their changes and their previous checkpoints. */
  commit(checkpoints: Checkpoints): void {
    assert(this.#batch === undefined, 'a commit could overtake the batch that is being written')
    this.memory.commit(checkpoints)
    try {
      this.#commitSync(this.#unstaged(checkpoints))
      this.#deleteUnlistedJoinFiles()
    } catch (cause) {
      throw this.#writeFailure(cause)
    }
  }

  #commitSync({ maps, moved, joinWrites }: Pending): void {
    this.#joins.writeBlocking(joinWrites)
    if (!maps.some((map) => map.isChanged) && moved.length === 0) return
    this.#root.transactionSync(() => {
      for (const map of maps) map.commit()
      this.#putCheckpointsAndFormats(moved)
    })
    this.#newFormats.clear()
  }

  /**
   * A batch is one transaction on LMDB's writer thread. Only one batch runs at a time, so no batch can follow a failed
   * batch.
   */
  async commitInBackground(checkpoints: Checkpoints, bulkLoading: ReadonlySet<string> = new Set()): Promise<void> {
    assert(this.#batch === undefined, 'a commit could overtake the batch that is being written')
    this.memory.commit(checkpoints)
    try {
      this.#batch = this.#writeChanges(checkpoints, bulkLoading)
      await this.#batch
    } catch (error) {
      const { commitError } = error as { commitError?: Promise<never> }
      throw this.#writeFailure((await commitError?.catch((cause: unknown) => cause)) ?? error)
    } finally {
      this.#batch = undefined
    }
  }

  /** Fixes all changes before its first `await`, because a task that is closed meanwhile empties its maps. */
  async #writeChanges(checkpoints: Checkpoints, bulkLoading: ReadonlySet<string>): Promise<void> {
    const staged = [...this.#maps].filter(
      ([store, maps]) =>
        this.isStaged(store) || (bulkLoading.has(store) && !maps.every((map) => map.hasSequentialChanges()))
    )
    const runWriters = staged.map(([store, maps]) => this.#staging.take(store, maps))
    await this.#commitInBatch(this.#unstaged(checkpoints))
    for (const writeRuns of runWriters) await writeRuns()

    for (const [store] of staged) {
      if (!bulkLoading.has(store) || (await this.#staging.isShortOfSpace())) await this.#merge(store, checkpoints)
    }
    await this.#staging.deleteDropped()
    this.#deleteUnlistedJoinFiles()
  }

  async #commitInBatch(pending: Pending): Promise<void> {
    const { maps, moved, joinWrites } = pending
    const changed = maps.filter((map) => map.isChanged)
    if (changed.length === 0 && moved.length === 0) return this.#joins.write(joinWrites)
    if (!this.#hasWriterThread || !changed.every((map) => map.canCommitInBatch)) return this.#commitSync(pending)

    for (const copying of changed.map((map) => map.beginBatch())) await this.#slices.run(copying)
    await this.#joins.write(joinWrites)

    let completions: (() => void)[] = []
    await this.#writeBatch(() => {
      completions = changed.map((map) => map.commitInBatch())
      this.#putCheckpointsAndFormats(moved)
    })
    this.#newFormats.clear()
    for (const complete of completions) complete()
  }

  /**
   * `lmdb` starts its writer thread at the second of two batches, or else from the global `setImmediate`, which never
   * fires under a test's fake timers. The empty batch is part of the same transaction.
   */
  #writeBatch(write: () => void): Promise<unknown> {
    return Promise.all([this.#root.batch(write), this.#root.batch(() => {})])
  }

  /**
   * A merge takes many transactions, and only the last one moves the checkpoint. After an interruption some keys are
   * ahead of the previous checkpoint, and replaying the changelog from there overwrites them.
   */
  async #merge(store: string, checkpoints: Checkpoints): Promise<void> {
    const put = (puts: readonly Put[]) => this.#writeBatch(() => this.#putCheckpointsAndFormats(puts))
    if (NOTHING_READ.test(this.readCheckpoint(store) ?? '0'))
      await put([[this.#positions, Buffer.from(store), INCOMPLETE]])
    for await (const write of this.#staging.merge(store, this.#closing.signal)) await this.#writeBatch(write)
    await put(this.#movedCheckpoints(checkpoints, [store]))
    this.#staging.drop(store)
  }

  /** The join log of a staged store is written too. Its previous checkpoint ignores the new bytes. */
  #unstaged(checkpoints: Checkpoints): Pending {
    for (const [store, log] of this.#joins.logs) this.details(store).joinLog = log.checkpoint()
    const stores = [...this.#details.keys()].filter((store) => !this.isStaged(store))
    return {
      maps: stores.flatMap((store) => this.#maps.get(store) ?? []),
      moved: this.#movedCheckpoints(checkpoints, stores),
      joinWrites: this.#joins.pendingWrites()
    }
  }

  /** The positions and details that differ from those on disk. */
  #movedCheckpoints(checkpoints: Checkpoints, stores: readonly string[]): Put[] {
    const puts: Put[] = []
    for (const store of stores) {
      const before = this.readCheckpoint(store) ?? '0'
      const position = String(checkpoints.get(store) ?? before)
      if (this.#maps.has(store) && position !== before) puts.push([this.#positions, Buffer.from(store), position])

      const [key, text] = [detailsKey(store), this.details(store).encode(position)]
      if (text !== undefined && text !== this.#formats.getBinary(key)?.toString()) puts.push([this.#formats, key, text])
    }
    return puts
  }

  #putCheckpointsAndFormats(checkpoints: readonly Put[]): void {
    for (const [store, format] of this.#newFormats) this.#formats.put(keyOfFormat(store), Buffer.from(format))
    for (const [database, key, text] of checkpoints) database.put(key, Buffer.from(text))
  }

  #writeFailure(cause: unknown): KafkaError {
    const message = `The stores in ${this.#folder} cannot be written (${errorText(cause)}): make room there, then start the application again. The changelogs restore the missing entries`
    return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
      code: STATE_STORE_FAILED,
      message,
      cause,
      retriable: false
    })
  }

  clear(store: string): void {
    assert(this.#batch === undefined, 'the batch that is being written could refill an emptied store')
    this.memory.clear(store)
    this.#staging.drop(store)
    this.#details.get(store)?.onCleared()
    // A crash must not leave an empty store with its old position.
    this.#root.transactionSync(() => {
      for (const map of this.#maps.get(store) ?? []) map.clear()
      this.#positions.remove(Buffer.from(store))
      this.#formats.remove(detailsKey(store))
    })
  }

  /** The stores that have been committed to this folder. */
  storeNames(): string[] {
    return Array.from(this.#formats.getRange({}), ({ key }) => String(key)).filter((name) => !name.startsWith('\0'))
  }

  /**
   * Moves a store that is not open, unless the target has a store of that name. The copy is one transaction, and is
   * durable before the original is deleted.
   */
  moveStore(store: string, target: DiskStorage): void {
    if (target.storeNames().includes(store)) return
    this.#moveJoinLogToMap(store)

    const names = this.#mapNames().get(store) ?? []
    const maps = names.map((name) => ({ from: this.#database(name), to: target.#database(name) }))
    const metadata = [
      { from: this.#positions, to: target.#positions, key: Buffer.from(store) },
      ...[keyOfFormat(store), detailsKey(store)].map((key) => ({ from: this.#formats, to: target.#formats, key })),
      ...names.map((name) => ({ from: this.#emptyKeys, to: target.#emptyKeys, key: Buffer.from(name) }))
    ]

    try {
      target.#root.transactionSync(() => {
        for (const { from, to } of maps) {
          for (const { key, value } of from.getRange({})) to.put(key, value)
        }
        for (const { from, to, key } of metadata) {
          const value = from.getBinary(key)
          if (value !== undefined) to.put(key, value)
        }
      })
    } catch (cause) {
      throw target.#writeFailure(cause)
    }
    this.deleteStore(store)
  }

  /** Deletes a store that is not open, in one transaction. */
  deleteStore(store: string): void {
    const maps = (this.#mapNames().get(store) ?? []).map((name) => this.#openMap(name))
    try {
      this.#root.transactionSync(() => {
        for (const map of maps) map.clear()
        this.#positions.remove(Buffer.from(store))
        for (const key of [keyOfFormat(store), detailsKey(store)]) this.#formats.remove(key)
      })
    } catch (cause) {
      throw this.#writeFailure(cause)
    }
  }

  /** The stores that were written without a changelog, except those that are known to be empty. */
  unloggedStores(): UnloggedStore[] {
    const maps = this.#mapNames()
    return [...new Set([...maps.keys(), ...this.#describedStores()])].flatMap((name): UnloggedStore[] => {
      const position = this.#positions.getBinary(Buffer.from(name))?.toString() ?? '0'
      const details = CheckpointDetails.decode(this.#formats.getBinary(detailsKey(name))?.toString(), position)
      const isRecorded = details.isUnlogged
      const hasFollowedChangelog = position !== '0' || details.upToDateMs !== undefined
      if (!isRecorded && hasFollowedChangelog) return []

      const hasEntries = maps.get(name)?.some((map) => this.#openMap(map).count() > 0)
      return (hasEntries ?? isRecorded) ? [{ name, isCustom: !maps.has(name), isRecorded }] : []
    })
  }

  /** By store. LMDB lists its databases in the root database, with a terminating zero byte. */
  #mapNames(): Map<string, string[]> {
    const names = Array.from(this.#root.getRange({}), ({ key }) => String(key).replace(/\0$/, ''))
    const maps = names.filter((name) => name.startsWith('store:'))
    // The name of a store without a changelog may itself contain colons.
    const longestFirst = this.#describedStores().sort((a, b) => b.length - a.length)
    return Map.groupBy(
      maps,
      (map) => longestFirst.find((store) => `${map}:`.startsWith(`store:${store}:`)) ?? map.split(':')[1]
    )
  }

  /** The stores with a format or with checkpoint details. */
  #describedStores(): string[] {
    const names = Array.from(this.#formats.getRange({}), ({ key }) => String(key).replace(/^\0/, ''))
    return names.filter((name) => name !== '')
  }

  #openMap(name: string): LmdbMap {
    return new LmdbMap(name, { db: this.#root.openDB({ name, ...MAP_ENCODING }), emptyKeys: this.#emptyKeys })
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#batch?.catch(() => undefined)
    // The next open deletes whatever remains.
    await this.#staging.deleteAll().catch(() => undefined)
    await this.#joins.close()
    await this.memory.close()
    await this.#root.close()
    await this.#release()
  }

  #database(name: string): Database {
    return this.#root.openDB({ name, keyEncoding: 'binary', encoding: 'binary' })
  }
}

function detailsKey(store: string): Buffer {
  return Buffer.from(`\0${store}`)
}

function keyOfFormat(store: string): Buffer {
  return store === '' ? LAYOUT_KEY : Buffer.from(store)
}

/** The offsets are deleted with the file, so its stores are restored from the beginning. */
async function dropIfTruncated(world: World, folder: string, unlogged: readonly string[]): Promise<void> {
  const file = `${folder}/${STORES_FILE}`
  if (!(await isTruncated(world.disk, file))) return
  if (unlogged.length > 0) {
    const message = `${file} is truncated, and no changelog has the content of ${unlogged.join(', ')}: replace the file with a complete copy, or delete it to start without that content`
    throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: STATE_STORE_FAILED, message, retriable: false })
  }
  world.logger.log(
    'WARN',
    'odradek.streams',
    `${file} is truncated: it is deleted, and its stores are restored from their topics`
  )
  await deleteStores(world, folder)
}

/** The caller has the lock of the folder. */
export async function deleteStores(world: World, folder: string): Promise<void> {
  for (const file of [STORES_FILE, `${STORES_FILE}-lock`]) await world.disk.removeTree(`${folder}/${file}`)
  const joins = new JoinFolder(world.disk, folder)
  await joins.start([])
  await joins.close()
}

async function openEnvironment(folder: string): Promise<RootDatabase> {
  const lmdb: { open(settings: object): RootDatabase } = await import(optionalPackage).catch((cause) => {
    const message =
      'stateDir keeps stores on disk with the package lmdb: npm install lmdb. Without stateDir they are in memory'
    throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: 'INVALID_CONFIG', message, cause, retriable: false })
  })
  try {
    return lmdb.open({
      path: `${folder}/${STORES_FILE}`,
      noSubdir: true,
      maxDbs: MAPS_MAX,
      // A batch is synced before it resolves, and has no second promise, whose rejection nobody could handle.
      overlappingSync: false,
      eventTurnBatching: false,
      // The writer thread starts neither within a batch nor later than the next one: see `#writeBatch`.
      batchStartThreshold: Number.POSITIVE_INFINITY,
      txnStartThreshold: -1,
      keyEncoding: 'binary',
      encoding: 'binary'
    })
  } catch (cause) {
    throw openFailure(folder, cause)
  }
}

function openFailure(folder: string, cause: unknown): KafkaError {
  const message = `${folder}/${STORES_FILE} cannot be opened (${errorText(cause)}): if it is damaged or of another version, delete the folder and let stores be restored`
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: STATE_STORE_FAILED, message, cause, retriable: false })
}

/** Returns undefined while another thread or process has the folder. */
export function tryLock(world: World, folder: string): Promise<Lock | undefined> {
  return world.disk.lock(`${folder}/.lock`).catch((error) => {
    if ((error as { code?: string }).code !== 'EBUSY') throw error
    return undefined
  })
}

async function acquireLock(world: World, folder: string): Promise<Lock> {
  await world.disk.mkdir(folder)
  for (let tries = 0; tries < LOCK_TRIES; tries++) {
    const lock = await tryLock(world, folder)
    if (lock !== undefined) return lock
    await new Promise<void>((resolve) => void world.timers.schedule(LOCK_PAUSE_MS, resolve))
  }
  const message = `${folder} is used by another instance of the application: give each instance its own stateDir`
  throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: STATE_STORE_FAILED, message, retriable: false })
}
