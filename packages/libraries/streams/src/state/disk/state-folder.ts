// An application's folder in `state.dir`. It holds the process id, and the stores of tasks that no thread has open.
// These stores are reported to the assignor, so that a restarted instance gets its tasks back, and are deleted after
// `state.cleanup.delay.ms`.

import { sep } from 'node:path'
import type { Uuid } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import { isPortableName, type World } from '@odradek/world'
import type { TaskId } from '../../processor/task-id.ts'
import type { StreamsSettings } from '../../runtime/settings.ts'
import { MemoryStorage, type TaskStorage } from '../task-storage.ts'
import type { UnloggedData, UnloggedStore } from '../unlogged-data.ts'
import { DiskStorage, deleteStores, type Lock, STORES_FILE, tryLock } from './disk-storage.ts'
import { isTruncated } from './lmdb-file.ts'

export class StateFolder {
  readonly #world: World
  readonly #settings: StreamsSettings
  /** undefined when stores are in memory. */
  readonly #path: string | undefined
  readonly #unused = new Map<TaskId, { readonly offsetSum: number; readonly sinceMs: number }>()
  readonly #inUse = new Set<TaskId>()
  readonly #storesAtStart = new Map<TaskId, readonly string[]>()
  readonly #unlogged = new Map<TaskId, readonly UnloggedStore[]>()
  #lock: Lock | undefined

  constructor(world: World, settings: StreamsSettings) {
    this.#world = world
    this.#settings = settings
    this.#path = settings['state.dir'] === '' ? undefined : `${settings['state.dir']}/${settings['application.id']}`
  }

  /**
   * Returns the process id that is saved in the folder, or saves and returns `fresh`. The same process id yields the
   * same transactional ids, so the transactions of a crashed process are aborted immediately. Additional instances that
   * share the folder use `fresh`.
   */
  async start(fresh: Uuid): Promise<Uuid> {
    if (this.#path === undefined) return fresh
    const { disk } = this.#world
    await disk.mkdir(this.#path)
    if (!(await this.#isOwn())) {
      const message = `The file system treats ${this.#path} as another name, such as one that differs in case: choose another applicationId or stateDir`
      throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: 'INVALID_CONFIG', message, retriable: false })
    }
    this.#lock = await tryLock(this.#world, this.#path)
    if (this.#lock === undefined) return fresh
    for (const name of await disk.readdir(this.#path)) {
      if (/^\d+_\d+$/.test(name)) await this.#inspect(name as TaskId)
    }
    const file = `${this.#path}/process-id`
    const known = (await disk.exists(file)) ? String(await disk.readFile(file)).trim() : ''
    if (/^[\w-]{22}$/.test(known)) return known
    await disk.writeFileAtomic(file, Buffer.from(fresh), { sync: false })
    return fresh
  }

  /**
   * Moves stores that no topic can restore to the folders of their current subtopologies. Call it after `start`, and
   * before any task opens.
   */
  async moveStores(subtopologies: ReadonlyMap<string, number>): Promise<void> {
    for (const [id, stored] of this.#storesAtStart) {
      for (const store of stored) {
        const subtopology = subtopologies.get(store)
        if (subtopology === undefined) continue
        const targetId: TaskId = `${subtopology}_${Number(id.split('_')[1])}`
        if (targetId === id) continue
        await this.#withTask(id, store, (source) =>
          this.#withTask(targetId, store, (target) => source.moveStore(store, target))
        )
      }
    }
  }

  /** Valid after `start`, and before any task opens. */
  unloggedData(): UnloggedData[] {
    return [...this.#unlogged].flatMap(([taskId, stores]) => stores.map((store) => ({ ...store, taskId })))
  }

  deleteStore({ taskId, name }: UnloggedData): Promise<void> {
    return this.#withTask(taskId, name, (storage) => storage.deleteStore(name))
  }

  async #withTask(id: TaskId, store: string, use: (storage: DiskStorage) => void | Promise<void>): Promise<void> {
    const storage = await DiskStorage.open(this.#world, `${this.#path}/${id}`, { unlogged: [store] })
    try {
      await use(storage)
      this.#unlogged.set(id, storage.unloggedStores())
    } finally {
      await this.closeTask(id, storage)
    }
  }

  /** True if a thread of this instance has the task's folder open. */
  isInUse(id: TaskId): boolean {
    return this.#inUse.has(id)
  }

  /** `unlogged`: the stores on disk that no topic can restore. */
  async openTask(id: TaskId, unlogged: readonly string[]): Promise<TaskStorage> {
    if (this.#path === undefined) return new MemoryStorage()
    this.#inUse.add(id)
    const storage = await DiskStorage.open(this.#world, `${this.#path}/${id}`, { unlogged }).catch((error) => {
      this.#inUse.delete(id)
      throw error
    })
    this.#unused.delete(id)
    return storage
  }

  /**
   * Global stores stay in memory if another instance has locked their folder, or if `lmdb` is not installed. They can
   * always be rebuilt from their topics.
   */
  async openGlobal(): Promise<TaskStorage> {
    if (this.#path === undefined) return new MemoryStorage()
    const folder = `${this.#path}/global`
    await this.#world.disk.mkdir(folder)
    const lock = await tryLock(this.#world, folder)
    if (lock === undefined) return new MemoryStorage()
    return DiskStorage.open(this.#world, folder, { held: lock }).catch((error) => {
      if ((error as { code?: string }).code !== 'INVALID_CONFIG') throw error
      this.#world.logger.log('WARN', 'odradek.streams', 'Global stores stay in memory', error)
      return new MemoryStorage()
    })
  }

  closeTask(id: TaskId, storage: TaskStorage): Promise<void> {
    const { offsetSum } = storage
    if (offsetSum !== undefined) this.#unused.set(id, { offsetSum, sinceMs: this.#world.clock.monotonicMs() })
    return storage.close().finally(() => this.#inUse.delete(id))
  }

  /** The sum of changelog offsets of each task that is only on disk. */
  offsetSums(): [TaskId, number][] {
    return [...this.#unused].map(([id, { offsetSum }]) => [id, offsetSum])
  }

  async deleteUnused(): Promise<void> {
    for (const [id, { sinceMs }] of this.#unused) {
      // A task that is still closing holds the folder's lock.
      if (this.#inUse.has(id)) continue
      if (this.#world.clock.monotonicMs() - sinceMs >= this.#settings['state.cleanup.delay.ms']) await this.#delete(id)
    }
  }

  async deleteAll(): Promise<void> {
    const { disk } = this.#world
    if (this.#path !== undefined && (await disk.exists(this.#path)) && (await this.#isOwn()))
      await disk.removeTree(this.#path)
  }

  /** On macOS and Windows the path may lead to the folder of an application with a similar id. */
  async #isOwn(): Promise<boolean> {
    let parent = this.#settings['state.dir']
    for (const name of this.#settings['application.id'].replaceAll(sep, '/').split('/')) {
      // Node can create `app.` on Windows, but a native library would open `app`.
      if (sep === '\\' && !isPortableName(name)) return false
      // A folder that several users share may forbid listing.
      const names = await this.#world.disk.readdir(parent).catch(() => [name])
      if (!names.includes(name)) return false
      parent += `/${name}`
    }
    return true
  }

  async close(): Promise<void> {
    await this.#lock?.release()
  }

  async #inspect(id: TaskId): Promise<void> {
    const { disk, clock } = this.#world
    const folder = `${this.#path}/${id}`
    const ageMsMax = this.#settings['state.cleanup.dir.max.age.ms']
    if (!(await disk.exists(`${folder}/${STORES_FILE}`))) return
    if (ageMsMax >= 0 && clock.now() - (await disk.stat(`${folder}/${STORES_FILE}`)).mtimeMs >= ageMsMax)
      return this.#delete(id)
    const lock = await tryLock(this.#world, folder)
    if (lock === undefined) return
    // A truncated file is left for the task to handle, because only the task knows whether its stores have changelogs.
    // If the check itself fails, opening the task repeats it.
    if (await isTruncated(disk, `${folder}/${STORES_FILE}`).catch(() => true)) {
      this.#unused.set(id, { offsetSum: 0, sinceMs: clock.monotonicMs() })
      await lock.release()
    } else {
      const storage = await DiskStorage.open(this.#world, folder, { held: lock })
      this.#storesAtStart.set(id, storage.storeNames())
      this.#unlogged.set(id, storage.unloggedStores())
      await this.closeTask(id, storage)
    }
  }

  /** Keeps the lock file, because a thread may be waiting for the lock. */
  async #delete(id: TaskId): Promise<void> {
    this.#unused.delete(id)
    const lock = await tryLock(this.#world, `${this.#path}/${id}`)
    if (lock === undefined) return
    try {
      await deleteStores(this.#world, `${this.#path}/${id}`)
    } finally {
      await lock.release()
    }
  }
}
