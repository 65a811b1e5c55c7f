// The watches of this server's clients. Watches are not stored in the log: a reconnecting client registers them again.
// A watcher receives each event once, even if several of its watches match.
import { EventType, type EventTypeCode } from './codes.ts'
import { parentZnode } from './znode-path.ts'

/** `data` and `children` watches fire once. The others persist until they are removed. */
export type WatchKind = 'data' | 'children' | 'persistent' | 'recursive'
export const WATCH_KINDS: readonly WatchKind[] = ['data', 'children', 'persistent', 'recursive']

/** The approximate memory overhead of a watch, excluding its path. */
const WATCH_BYTES = 200

const kindsFor: Readonly<Record<EventTypeCode, readonly WatchKind[]>> = {
  [EventType.created]: ['data', 'persistent'],
  [EventType.deleted]: ['data', 'children', 'persistent'],
  [EventType.dataChanged]: ['data', 'persistent'],
  [EventType.childrenChanged]: ['children', 'persistent']
}

type Table<W> = Map<string, Set<W>>

export class WatchTable<W> {
  readonly #tables: Readonly<Record<WatchKind, Table<W>>> = {
    data: new Map(),
    children: new Map(),
    persistent: new Map(),
    recursive: new Map()
  }
  readonly #pathsByWatcher = new Map<W, Record<WatchKind, Set<string>> & { bytes: number }>()
  /** The approximate memory of all watches. */
  sizeInBytes = 0

  add(kind: WatchKind, path: string, watcher: W): void {
    const table = this.#tables[kind]
    const watchers = table.get(path)
    if (watchers === undefined) table.set(path, new Set([watcher]))
    else if (watchers.has(watcher)) return
    else watchers.add(watcher)
    const paths = this.#pathsByWatcher.getOrInsertComputed(watcher, () => ({
      data: new Set(),
      children: new Set(),
      persistent: new Set(),
      recursive: new Set(),
      bytes: 0
    }))
    paths[kind].add(path)
    paths.bytes += WATCH_BYTES + path.length
    this.sizeInBytes += WATCH_BYTES + path.length
  }

  has(kind: WatchKind, path: string, watcher: W): boolean {
    return this.#tables[kind].get(path)?.has(watcher) === true
  }

  /** Returns false if there was no such watch. */
  remove(kind: WatchKind, path: string, watcher: W): boolean {
    const watchers = this.#tables[kind].get(path)
    if (watchers?.delete(watcher) !== true) return false
    if (watchers.size === 0) this.#tables[kind].delete(path)
    const paths = this.#pathsByWatcher.get(watcher)
    if (paths?.[kind].delete(path)) paths.bytes -= WATCH_BYTES + path.length
    this.sizeInBytes -= WATCH_BYTES + path.length
    return true
  }

  /** The approximate memory of the watches of one watcher. */
  watcherBytes(watcher: W): number {
    return this.#pathsByWatcher.get(watcher)?.bytes ?? 0
  }

  removeAll(watcher: W): void {
    const paths = this.#pathsByWatcher.get(watcher)
    if (paths === undefined) return
    for (const kind of WATCH_KINDS) {
      for (const path of paths[kind]) this.remove(kind, path, watcher)
    }
    this.#pathsByWatcher.delete(watcher)
  }

  /** Returns the watchers of an event, and removes its one-time watches. */
  take(type: EventTypeCode, path: string): Iterable<W> {
    let found: Set<W> | undefined
    for (const kind of kindsFor[type]) {
      const watchers = this.#tables[kind].get(path)
      if (watchers === undefined) continue
      found ??= new Set()
      for (const watcher of watchers) {
        found.add(watcher)
        if (kind !== 'persistent') this.remove(kind, path, watcher)
      }
    }
    if (this.#tables.recursive.size === 0 || type === EventType.childrenChanged) return found ?? []
    found ??= new Set()
    for (let above = path; ; above = parentZnode(above)) {
      for (const watcher of this.#tables.recursive.get(above) ?? []) found.add(watcher)
      if (above === '/' || above === '') return found
    }
  }

  /** The number of watches; each type counts separately. */
  get count(): number {
    let count = 0
    for (const kind of WATCH_KINDS) {
      for (const watchers of this.#tables[kind].values()) count += watchers.size
    }
    return count
  }

  /** The number of watched paths, without the copy that {@link byPath} makes. */
  get pathCount(): number {
    const tables = Object.values(this.#tables)
    let count = 0
    for (const table of tables) {
      for (const path of table.keys()) {
        if (tables.find((first) => first.has(path)) === table) count++
      }
    }
    return count
  }

  get watcherCount(): number {
    let count = 0
    for (const paths of this.#pathsByWatcher.values()) {
      if (WATCH_KINDS.some((kind) => paths[kind].size > 0)) count++
    }
    return count
  }

  /** Each watched path with its watchers. */
  byPath(): Map<string, Set<W>> {
    const all = new Map<string, Set<W>>()
    for (const kind of WATCH_KINDS) {
      for (const [path, watchers] of this.#tables[kind]) all.set(path, new Set([...(all.get(path) ?? []), ...watchers]))
    }
    return all
  }
}
