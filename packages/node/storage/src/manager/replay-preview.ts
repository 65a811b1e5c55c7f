// Shows tools the segments of a stopped node as its next startup will find them. After a power cut, acknowledged
// records can be only in the journal. The startup's own replay runs here, on a disk that keeps its writes in memory,
// so no file changes and the tools need no rules of their own. Every tool that reads segments must use it, unless it
// reads only the metadata log, which has no journal.

import type { Disk, DiskFile, Logger, World } from '@odradek/world'
import { readCheckpoints } from '../directory/directory-files.ts'
import { parseJournalName } from '../directory/journal-format.ts'
import { META_PROPERTIES, parsePartitionDirectory } from '../directory/layout.ts'
import { LogDirectory } from '../directory/log-directory.ts'
import { JOURNAL_MARKER, OLD_JOURNAL_MARKER } from '../directory/own-files.ts'
import { StorageNode } from '../directory/storage-node.ts'
import { replayJournal } from './journal-replay.ts'

const COPY = 'Put the *.journal files of its data directory next to it, or read it in that directory.'

export interface ReplayPreview {
  /** Reads the segments with the journal's records. It writes nothing. */
  readonly disk: Disk
  /** The files that the replay changes, by `DIRECTORY/PARTITION/FILE`. */
  readonly changes: ReadonlyMap<string, FileChanges>
  /** Sentences about records that may still be missing. */
  readonly warnings: readonly string[]
}

/** `partitionFolder`: the name of the only partition directory that the tool reads. */
export async function previewReplay(world: World, directory: string, partitionFolder?: string): Promise<ReplayPreview> {
  const changes = new Map<string, FileChanges>()
  const warnings: string[] = []
  const preview = { disk: scratchDisk(world.disk, changes), changes, warnings }
  if (partitionFolder !== undefined && parsePartitionDirectory(partitionFolder)?.kind !== 'live') return preview

  const listNames = (path: string): Promise<string[]> => world.disk.readdir(path).catch(() => [])
  const names = await listNames(directory)
  if (!names.some((name) => parseJournalName(name) !== undefined)) {
    const isCopy = partitionFolder !== undefined && !names.includes(META_PROPERTIES)
    if (
      isCopy &&
      (await listNames(`${directory}/${partitionFolder}`)).some((name) =>
        [JOURNAL_MARKER, OLD_JOURNAL_MARKER].includes(name)
      )
    )
      warnings.push(`After a power cut, the last records of ${partitionFolder} can be in its node's journal. ${COPY}`)
    return preview
  }
  // A running node has replayed its journal, and writes every record to its segment too.
  if (names.includes('.lock') && (await lockState(world.disk, `${directory}/.lock`)) === 'held') return preview

  const isShown = (path: string): boolean => {
    const [name] = path.slice(directory.length + 1).split('/')
    return partitionFolder === undefined || name === partitionFolder || parsePartitionDirectory(name) === undefined
  }
  const disk: Disk = { ...preview.disk, exists: async (path) => isShown(path) && world.disk.exists(path) }
  const logger: Logger = {
    log(level, _, message) {
      if (level === 'WARN' || level === 'ERROR') warnings.push(`The next startup will report: ${message}`)
    },
    isEnabled: () => true
  }
  const replayed = new LogDirectory(directory, new StorageNode({ ...world, disk, logger }))
  const checkpoints = await readCheckpoints(replayed)
  // A damaged checkpoint loses no record.
  warnings.length = 0
  await replayJournal(replayed, names, checkpoints)
  return preview
}

/** `unknown`: this process may not write the lock file. */
export async function lockState(disk: Disk, path: string): Promise<'free' | 'held' | 'unknown'> {
  try {
    await (await disk.lock(path)).release()
    return 'free'
  } catch (error) {
    return (error as { code?: string }).code === 'EBUSY' ? 'held' : 'unknown'
  }
}

/** The writes and truncations of one file, in their order. */
export class FileChanges {
  size: number
  /** The number of the stored file's bytes that no truncation has removed. */
  storedBytes: number
  #writes: { position: number; bytes: Buffer }[] = []

  constructor(storedBytes: number) {
    this.size = storedBytes
    this.storedBytes = storedBytes
  }

  write(position: number, bytes: Buffer): void {
    this.#writes.push({ position, bytes })
    this.size = Math.max(this.size, position + bytes.length)
  }

  truncate(size: number): void {
    this.#writes = this.#writes.map(({ position, bytes }) => ({
      position,
      bytes: bytes.subarray(0, Math.max(size - position, 0))
    }))
    this.size = size
    this.storedBytes = Math.min(this.storedBytes, size)
  }

  /** `target` holds the stored file's bytes from `start` on. */
  applyTo(target: Buffer, start: number): void {
    if (this.storedBytes < start + target.length) target.fill(0, Math.max(this.storedBytes - start, 0))
    for (const { position, bytes } of this.#writes) {
      const overlaps = position < start + target.length && start < position + bytes.length
      if (overlaps) bytes.copy(target, Math.max(position - start, 0), Math.max(start - position, 0))
    }
  }
}

/** Records the writes to open files in `changes`, and discards all other changes. */
function scratchDisk(disk: Disk, changes: Map<string, FileChanges>): Disk {
  const discard = async (): Promise<void> => undefined
  return {
    open: async (path) => scratchFile(await disk.open(path, 'read'), path, changes),
    async stat(path) {
      const stat = await disk.stat(path)
      return { ...stat, size: changes.get(path)?.size ?? stat.size }
    },
    readFile: (path) => disk.readFile(path),
    readdir: (path) => disk.readdir(path),
    exists: (path) => disk.exists(path),
    space: (path) => disk.space(path),
    lock: async () => ({ release: discard }),
    mkdir: async () => false,
    writeFileAtomic: discard,
    rename: discard,
    unlink: discard,
    removeTree: discard,
    syncDir: discard
  }
}

function scratchFile(file: DiskFile, path: string, changes: Map<string, FileChanges>): DiskFile {
  const changed = async (): Promise<FileChanges> => changes.getOrInsert(path, new FileChanges((await file.stat()).size))
  return {
    path,
    async read(position, target, offset, length) {
      const storedCount = await file.read(position, target, offset, length)
      const own = changes.get(path)
      if (own === undefined) return storedCount
      const count = Math.max(Math.min(length, own.size - position), 0)
      own.applyTo(target.subarray(offset, offset + count), position)
      return count
    },
    write: async (position, buffers) => (await changed()).write(position, Buffer.concat(buffers)),
    truncate: async (size) => (await changed()).truncate(size),
    async stat() {
      const stat = await file.stat()
      return { ...stat, size: changes.get(path)?.size ?? stat.size }
    },
    sync: async () => undefined,
    close: () => file.close()
  }
}
