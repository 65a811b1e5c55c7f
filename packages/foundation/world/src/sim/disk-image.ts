// The content of a simulated disk in two versions: the current one, and the one that survives a power loss. The ordered
// list of unsynced operations is the difference. A file's data and size become durable when the file is synced. A
// directory entry (created, renamed or removed) becomes durable only when that directory is synced. After a power loss:
// - Each sector of an unsynced write is kept or lost independently, so a write may be torn.
// - Size changes (extending writes and truncations) are kept up to some operation on the file, independently of the
//   data. If a size is kept but its data is lost, the file contains zeros or stale data there.
// - Directory changes are kept up to some change, independently for each directory. A rename between two directories is
//   a single change to both.
//
// Fault injection, time and promises are in storage.ts.

import type { Prng } from '@odradek/base'
import { createDiskError } from '../disk-error.ts'
import { FileTree, Folder, filesBelow } from '../memory/file-tree.ts'
import { PagedBytes } from '../memory/paged-bytes.ts'
import type { OpenMode } from '../ports.ts'
import type { DiskRules } from './disk-rules.ts'

export type FileOperation =
  { kind: 'write'; atMs: number; position: number; data: Buffer } | { kind: 'truncate'; atMs: number; size: number }

/** One file, independent of its names. */
export class Inode {
  current = new PagedBytes()
  durable = new PagedBytes()
  unsynced: FileOperation[] = []
  /** The number of all operations so far; `unsynced` contains the last ones. */
  operations = 0
  failedSyncCount = 0
  mtimeMs = 0
  lockOwner: { isAlive: boolean } | undefined
  readonly openers = new Set<Opener>()
}

/** One open descriptor of a file. */
export interface Opener {
  readonly process: { readonly isAlive: boolean }
  /** Blocks opening, renaming and removing the file, as many Windows programs (but never Node) do. */
  readonly isExclusive?: boolean
}

/** The lock of a dead process does not count. */
export function isLocked(inode: Inode): boolean {
  return inode.lockOwner?.isAlive === true
}

export type Entry = Inode | ImageFolder

export class ImageFolder extends Folder<Inode> {
  /** The entries that a power loss leaves. */
  durable = new Map<string, Entry>()
}

/** One atomic directory change: an entry is added (`node`) or removed (undefined) in one or two directories. */
interface NameChange {
  readonly places: readonly { folder: ImageFolder; name: string; node: Entry | undefined }[]
  readonly atMs: number
  /** Counts all changes. */
  readonly sequence: number
  isDurable: boolean
}

export interface PowerLossOptions {
  /** The size of an atomic write: 512 or 4096. */
  sectorBytes: number
  /** The chance that a kept size without its data shows old bytes instead of zeros. */
  staleChance: number
}

/** After this time the kernel writes data by itself. */
const WRITE_BACK_MS = 30_000

export class DiskImage {
  readonly #root = new ImageFolder()
  readonly #tree: FileTree<Inode>
  readonly rules: DiskRules
  #nameChanges: NameChange[] = []
  #nameSequence = 0
  capacityBytes = Infinity
  readonly #now: () => number
  readonly #stamp: () => number

  /** `now` is virtual time. `stamp` gives modification times: the wall clock, counted from the simulation's start. */
  constructor({ now, stamp }: Record<'now' | 'stamp', () => number>, rules: DiskRules) {
    this.rules = rules
    this.#tree = new FileTree<Inode>(this.#root, rules)
    this.#now = now
    this.#stamp = stamp
  }

  // ---- names

  find(path: string): Entry | undefined {
    return this.#tree.find(path) as Entry | undefined
  }

  get(path: string): Entry {
    return this.#tree.get(path) as Entry
  }

  file(path: string): Inode {
    return this.#tree.file(path)
  }

  names(path: string): string[] {
    return [...this.#tree.folder(path).children.keys()].sort()
  }

  open(path: string, mode: OpenMode): Inode {
    this.#refuseIfOpen(path, 'open', 'exclusively')
    if (mode === 'read' || mode === 'write') return this.#tree.file(path)
    const { parent, name } = this.#tree.locate(path)
    const existing = parent.children.get(name)
    if (existing instanceof Folder) throw createDiskError('EISDIR', 'it is a folder', path)
    if (existing !== undefined) {
      if (mode === 'exclusive') throw createDiskError('EEXIST', 'file already exists', path)
      return existing
    }
    const inode = new Inode()
    inode.mtimeMs = this.#stamp()
    this.#change([{ folder: parent as ImageFolder, name, node: inode }])
    return inode
  }

  mkdir(path: string): boolean {
    const folders = this.#tree.missingFolders(path)
    for (const missing of folders) {
      const { parent, name } = this.#tree.locate(missing)
      this.#change([{ folder: parent as ImageFolder, name, node: new ImageFolder() }])
    }
    return folders.length > 0
  }

  rename(from: string, to: string): void {
    const { moved } = this.#tree.checkRename(from, to)
    this.#refuseIfOpen(from, 'rename', moved instanceof Folder ? 'at all' : 'exclusively')
    this.#refuseIfOpen(to, 'rename', 'at all')
    const source = this.#tree.locate(from)
    const target = this.#tree.locate(to)
    this.#change([
      { folder: source.parent as ImageFolder, name: source.name, node: undefined },
      { folder: target.parent as ImageFolder, name: target.name, node: moved as Entry }
    ])
  }

  #refuseIfOpen(path: string, syscall: string, how: 'exclusively' | 'at all'): void {
    const entry = this.rules.protectsOpenFiles ? this.#tree.find(path) : undefined
    if (entry === undefined) return
    const openers = filesBelow(entry).flatMap((inode) => inode.openers)
    if (openers.some(({ process, isExclusive }) => process.isAlive && (isExclusive || how === 'at all')))
      throw Object.assign(createDiskError(how === 'at all' ? 'EPERM' : 'EBUSY', 'a file is open', path), { syscall })
  }

  unlink(path: string): void {
    this.#refuseIfOpen(path, 'unlink', 'exclusively')
    this.#tree.file(path)
    const { parent, name } = this.#tree.locate(path)
    this.#change([{ folder: parent as ImageFolder, name, node: undefined }])
  }

  /** Removes at most `limit` entries of a folder, in random order with `random`; true when nothing remains. */
  removeTree(path: string, { limit = Infinity, random }: { limit?: number; random?: Prng } = {}): boolean {
    const node = this.find(path)
    if (node === undefined) return true
    this.#refuseIfOpen(path, 'unlink', 'exclusively')
    let left = limit
    const remove = (folder: ImageFolder, name: string): void => {
      const child = folder.children.get(name)
      if (child instanceof Folder) {
        const inners = [...child.children.keys()]
        for (const inner of random?.shuffle(inners) ?? inners) remove(child as ImageFolder, inner)
      }
      if (left-- > 0) this.#change([{ folder, name, node: undefined }])
    }
    const { parent, name } = this.#tree.locate(path)
    remove(parent as ImageFolder, name)
    return left >= 0
  }

  /** Returns the current sequence number of directory changes, for {@link syncFolder}. */
  nameMark(): number {
    return this.#nameSequence
  }

  /** Makes the changes of the folder's entries up to `mark` durable, and the changes that they depend on. */
  syncFolder(path: string, mark: number): void {
    const folders = new Set<ImageFolder>([this.#tree.folder(path) as ImageFolder])
    if (this.rules.hasOneJournal) return
    // In reverse order: a rename into the folder also makes earlier changes of the source folder durable.
    for (const change of this.#nameChanges.toReversed()) {
      if (change.sequence > mark || !change.places.some(({ folder }) => folders.has(folder))) continue
      for (const { folder } of change.places) folders.add(folder)
      change.isDurable = true
    }
    for (const change of this.#nameChanges) {
      if (change.isDurable) makeDurable(change)
    }
    this.#nameChanges = this.#nameChanges.filter((change) => !change.isDurable)
  }

  // ---- bytes

  /** Keeps `data`, which must not change afterwards. */
  write(inode: Inode, position: number, data: Buffer): FileOperation {
    this.#checkRoom(inode, position + data.length)
    inode.current.write(position, data)
    const operation: FileOperation = { kind: 'write', atMs: this.#now(), position, data }
    this.#remember(inode, operation)
    return operation
  }

  truncate(inode: Inode, size: number): void {
    inode.current.truncate(size)
    this.#remember(inode, { kind: 'truncate', atMs: this.#now(), size })
  }

  /** Makes the operations up to number `operations` durable: those that were complete when the sync began. */
  sync(inode: Inode, operations: number, nameMark = 0): void {
    while (this.rules.hasOneJournal && this.#nameChanges[0]?.sequence <= nameMark)
      makeDurable(this.#nameChanges.shift() as NameChange)
    const count = inode.unsynced.length - (inode.operations - operations)
    if (count > 0) applyAll(inode.durable, inode.unsynced.splice(0, count))
  }

  /** Makes only this write durable, as O_DSYNC does. */
  syncWrite(inode: Inode, write: FileOperation, nameMark: number): void {
    this.sync(inode, 0, nameMark)
    if (inode.unsynced.includes(write)) applyAll(inode.durable, inode.unsynced.splice(inode.unsynced.indexOf(write), 1))
  }

  /** Simulates a failed fsync on Linux: unsynced data counts as written although it is not, and remains visible. */
  forgetUnsynced(inode: Inode): void {
    inode.failedSyncCount++
    inode.unsynced = []
  }

  usedBytes(): number {
    let sum = 0
    const add = (folder: ImageFolder): void => {
      for (const child of folder.children.values()) {
        if (child instanceof Folder) add(child as ImageFolder)
        else sum += child.current.size
      }
    }
    add(this.#root)
    return sum
  }

  #remember(inode: Inode, operation: FileOperation): void {
    inode.mtimeMs = this.#stamp()
    inode.operations++
    inode.unsynced.push(operation)
    while (inode.unsynced[0].atMs < operation.atMs - WRITE_BACK_MS)
      applyAll(inode.durable, [inode.unsynced.shift() as FileOperation])
  }

  #checkRoom(inode: Inode, end: number): void {
    if (this.capacityBytes === Infinity || end <= inode.current.size) return
    if (this.usedBytes() + end - inode.current.size > this.capacityBytes)
      throw createDiskError('ENOSPC', 'no space left on device')
  }

  #change(places: NameChange['places']): void {
    for (const { folder, name, node } of places) setEntry(folder.children as Map<string, Entry>, name, node)
    const atMs = this.#now()
    this.#nameChanges.push({ places, atMs, sequence: ++this.#nameSequence, isDurable: false })
    let old = 0
    while (this.#nameChanges[old].atMs < atMs - WRITE_BACK_MS) makeDurable(this.#nameChanges[old++])
    if (old > 0) this.#nameChanges.splice(0, old)
  }

  // ---- power loss

  /** Simulates a power loss: random numbers decide which unsynced data remains. */
  losePower(random: Prng, options: PowerLossOptions): void {
    // Sometimes nearly everything survives, sometimes nearly nothing: both find bugs that an even mix does not.
    const keepChance = random.pick([0, 0.1, 0.5, 0.9, 1])
    const closed = new Set<ImageFolder>()
    for (const change of this.#nameChanges) {
      const followsLoss = this.rules.hasOneJournal
        ? closed.size > 0
        : change.places.some(({ folder }) => closed.has(folder))
      const isKept = random.chance(keepChance) && !followsLoss
      if (isKept) {
        makeDurable(change)
      } else {
        for (const { folder } of change.places) closed.add(folder)
      }
    }
    this.#nameChanges = []
    this.#recover(this.#root, random, keepChance, options, new Set())
  }

  #recover(folder: ImageFolder, random: Prng, keepChance: number, options: PowerLossOptions, seen: Set<Entry>): void {
    folder.children.clear()
    for (const [name, node] of folder.durable) {
      folder.children.set(name, node)
      if (seen.has(node)) continue
      seen.add(node)
      if (node instanceof ImageFolder) {
        this.#recover(node, random, keepChance, options, seen)
      } else {
        loseUnsynced(node, random, keepChance, options)
        node.lockOwner = undefined
      }
    }
  }
}

function makeDurable(change: NameChange): void {
  for (const { folder, name, node } of change.places) setEntry(folder.durable, name, node)
}

function setEntry(entries: Map<string, Entry>, name: string, node: Entry | undefined): void {
  if (node === undefined) entries.delete(name)
  else entries.set(name, node)
}

function applyAll(bytes: PagedBytes, operations: readonly FileOperation[]): void {
  for (const operation of operations) {
    if (operation.kind === 'write') bytes.write(operation.position, operation.data)
    else bytes.truncate(operation.size)
  }
}

function loseUnsynced(inode: Inode, random: Prng, keepChance: number, options: PowerLossOptions): void {
  const { durable, unsynced } = inode
  // The size after some of the operations, independently of their data.
  const sizesKept = random.chance(keepChance) ? unsynced.length : random.below(unsynced.length + 1)
  let size = durable.size
  for (const [index, operation] of unsynced.entries()) {
    const isSizeKept = index < sizesKept
    if (operation.kind === 'truncate') {
      if (!isSizeKept) continue
      durable.truncate(operation.size)
      size = operation.size
      continue
    }
    const end = operation.position + operation.data.length
    if (isSizeKept && end > size) {
      if (random.chance(options.staleChance)) durable.write(size, random.bytes(end - size))
      size = end
    }
    keepSectors(durable, operation, random, keepChance, options.sectorBytes)
  }
  durable.truncate(size)
  inode.current = durable.copy()
  inode.unsynced = []
}

/** Keeps the sectors of the operation that were written before the power loss. */
function keepSectors(
  bytes: PagedBytes,
  operation: { position: number; data: Buffer },
  random: Prng,
  keepChance: number,
  sectorBytes: number
): void {
  const { position, data } = operation
  for (let at = position; at < position + data.length;) {
    const next = Math.min(position + data.length, (Math.floor(at / sectorBytes) + 1) * sectorBytes)
    if (random.chance(keepChance)) bytes.write(at, data.subarray(at - position, next - position))
    at = next
  }
}
