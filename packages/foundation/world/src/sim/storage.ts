// The disk of a simulated machine: a DiskImage with time and faults. It outlives the processes that use it; each has
// its own interface to it (sim-disk.ts). An operation takes effect when it completes, so that operations in progress at
// a crash may take effect completely, partly or not at all.

import type { Prng } from '@odradek/base'
import { createDiskError } from '../disk-error.ts'
import type { Disk } from '../ports.ts'
import { DiskImage } from './disk-image.ts'
import { DISK_RULES, type DiskSystem } from './disk-rules.ts'
import type { SimProcess } from './process.ts'
import { SimDisk } from './sim-disk.ts'
import type { Simulation } from './simulation.ts'

export interface DiskConditions {
  /** The operating system whose rules the disk follows. With `any`, the seed chooses for each disk. Default `linux`. */
  readonly system?: DiskSystem | 'any'
  /** The duration of every operation except syncs, evenly distributed. Default 0.02 to 0.3. */
  latencyMs: readonly [low: number, high: number]
  /** Default 0.2 to 5. */
  syncLatencyMs: readonly [low: number, high: number]
  /** The chance that an operation has the slow latency. Default 0.001. */
  slowChance: number
  /** Default 20 to 500. */
  slowLatencyMs: readonly [low: number, high: number]
  /** The chance that a write completes within its call, as on the event loop of a busy node. Default 0. */
  immediateWriteChance: number
  /** The size of an atomic write in a power loss. Default 512 or 4096, at random. */
  sectorBytes: 512 | 4096
  /** Chance that a file grown but not written shows stale bytes instead of zeros after a power loss. Default 0.1. */
  staleChance: number
  /** The chances of faults, for each operation of the type. Default 0. */
  readErrorChance: number
  /** The chance that a write fails; a part of it may be written. */
  writeErrorChance: number
  /** fsync fails once with EIO; the next power loss removes the unsynced bytes although later syncs succeed. */
  syncErrorChance: number
  /** The chance that a sync succeeds without an effect. */
  lyingSyncChance: number
  /** The chance that a read returns one wrong bit. */
  flippedReadChance: number
  /** The chance that a page cache check is a hit. Default 0, which disables zero copy. */
  cachedChance: number
  /** Lets small logs use zero copy too. Default: as on a real machine. */
  regionBytesMin?: number
  capacityBytes: number
  /** On a full disk, writes succeed and the sync fails with ENOSPC, as with delayed allocation. Default false. */
  isFullAtSync: boolean
}

export type DiskOperation =
  | 'open'
  | 'read'
  | 'write'
  | 'sync'
  | 'truncate'
  | 'stat'
  | 'mkdir'
  | 'readdir'
  | 'rename'
  | 'unlink'
  | 'removeTree'
  | 'syncDir'
  | 'lock'

export interface PlannedDiskFault {
  operation: DiskOperation
  /** Applies only to matching paths. */
  path?: RegExp
  /** Default EIO. */
  code?: string
  /** The number of failures. Default 1. */
  times?: number
}

const CHANGES: ReadonlySet<DiskOperation> = new Set(['write', 'truncate', 'mkdir', 'rename', 'unlink', 'removeTree'])

/** One operation in progress. */
export interface Submission<T> {
  operation: DiskOperation
  path: string
  process: SimProcess
  /** Applies the operation and returns its result; throws a DiskError. */
  apply(): T
  /** Applies a part of the operation, when it fails or a crash interrupts it. */
  applyPart?(random: Prng): void
  /** For `sync`: the effect of an fsync error. */
  onSyncError?(): void
  resolve(value: T): void
  reject(error: Error): void
}

export class SimStorage {
  readonly simulation: Simulation
  readonly name: string
  readonly image: DiskImage
  /** May be changed while the simulation runs. */
  readonly conditions: DiskConditions
  isReadOnly = false
  /** The bytes of all regions that were lent for zero copy. */
  lentBytes = 0
  /** Directories whose file system other programs have almost filled: it reports no free space, but accepts writes. */
  readonly filledFolders = new Set<string>()
  readonly #inFlight = new Set<Submission<unknown>>()
  #planned: (PlannedDiskFault & { times: number })[] = []
  /** The end of the stall of each folder; the empty path stands for the whole disk. */
  readonly #stalledUntilMs = new Map<string, number>()
  #mkdirStalledUntilMs = 0
  readonly #labels = new Map<string, Partial<Record<DiskOperation, string>>>()
  readonly #latencies: Prng
  readonly #power: Prng
  readonly #parts: Prng
  readonly #chances: Record<'read' | 'write' | 'sync' | 'lie' | 'flip' | 'cached' | 'immediate', Prng>

  constructor(simulation: Simulation, name: string, conditions: Partial<DiskConditions>) {
    this.simulation = simulation
    this.name = name
    const prng = simulation.prng.fork(`disk/${name}`)
    this.#latencies = prng.fork('latencies')
    this.#power = prng.fork('power')
    this.#parts = prng.fork('parts')
    const chance = (kind: string): Prng => prng.fork(`faults/${kind}`)
    this.#chances = {
      read: chance('read'),
      write: chance('write'),
      sync: chance('sync'),
      lie: chance('lie'),
      flip: chance('flip'),
      cached: chance('cached'),
      immediate: chance('immediate')
    }
    this.conditions = {
      latencyMs: [0.02, 0.3],
      syncLatencyMs: [0.2, 5],
      slowChance: 0.001,
      slowLatencyMs: [20, 500],
      sectorBytes: prng.fork('sector').pick([512, 4096] as const),
      immediateWriteChance: 0,
      staleChance: 0.1,
      readErrorChance: 0,
      writeErrorChance: 0,
      syncErrorChance: 0,
      lyingSyncChance: 0,
      flippedReadChance: 0,
      cachedChance: 0,
      capacityBytes: Infinity,
      isFullAtSync: false,
      ...conditions
    }
    const { system = 'linux' } = conditions
    const rules = system === 'any' ? prng.fork('system').pick(Object.values(DISK_RULES)) : DISK_RULES[system]
    const offsetMs = (): number => simulation.jumpedMs + simulation.node(name).clockOffsetMs
    this.image = new DiskImage({ now: () => simulation.nowMs, stamp: () => simulation.nowMs + offsetMs() }, rules)
  }

  // ---- faults

  /** The next operations of the kind fail. */
  failNext(fault: PlannedDiskFault): void {
    this.#planned.push({ ...fault, times: fault.times ?? 1 })
  }

  /** Completes no operation for `ms`: on the whole disk, or below `folder`. */
  stall(ms: number, folder = ''): void {
    this.#stalledUntilMs.set(folder, Math.max(this.#stalledUntilMs.get(folder) ?? 0, this.simulation.nowMs + ms))
  }

  /** Creates no directory for `ms`. New logs then wait, as behind thousands of others, while open logs keep working. */
  stallMkdir(ms: number): void {
    this.#mkdirStalledUntilMs = Math.max(this.#mkdirStalledUntilMs, this.simulation.nowMs + ms)
  }

  /** Another program, such as a virus scanner, holds the file open for `ms`. This only has an effect on Windows. */
  holdOpen(path: string, ms: number, { isExclusive = false } = {}): void {
    const { openers } = this.image.file(path)
    const opener = { process: { isAlive: true }, isExclusive }
    openers.add(opener)
    this.simulation.at(ms, 'disk.release', () => openers.delete(opener))
  }

  /** Permanently flips one bit of a file. */
  flipBit(path: string, position: number, bit = 0): void {
    const inode = this.image.file(path)
    for (const bytes of [inode.current, inode.durable]) {
      const byte = Buffer.alloc(1)
      if (bytes.read(position, byte, 0, 1) === 0) continue
      byte[0] ^= 1 << bit
      bytes.write(position, byte)
    }
  }

  /** Simulates a misdirected write: the bytes at `from` end up at `to`, and their original position holds zeros. */
  misdirect(path: string, { from, to, length }: { from: number; to: number; length: number }): void {
    const inode = this.image.file(path)
    const data = Buffer.alloc(length)
    inode.current.read(from, data, 0, length)
    inode.current.write(from, Buffer.alloc(length))
    inode.current.write(to, data)
    inode.unsynced = []
    inode.durable = inode.current.copy()
  }

  /** Permanently truncates a file to `size`. */
  truncate(path: string, size: number): void {
    const inode = this.image.file(path)
    inode.unsynced = []
    inode.current.truncate(size)
    inode.durable = inode.current.copy()
  }

  /** The current bytes of a file, as the kernel shows them. */
  peek(path: string): Buffer {
    return this.image.file(path).current.toBuffer()
  }

  /** All files with their current bytes, as the kernel shows them; folders end in `/`. */
  list(): string[] {
    const paths: string[] = []
    const walk = (path: string): void => {
      for (const name of this.image.names(path)) {
        const child = `${path}/${name}`
        const isFile = 'current' in this.image.get(child)
        paths.push(isFile ? child : `${child}/`)
        if (!isFile) walk(child)
      }
    }
    walk('')
    return paths
  }

  // ---- for nodes

  createPort(process: SimProcess): Disk {
    return new SimDisk(this, process)
  }

  /** Operations in progress may have taken effect completely, partly or not at all. */
  onProcessDeath(process: SimProcess): void {
    for (const submission of [...this.#inFlight]) {
      if (submission.process !== process) continue
      this.#inFlight.delete(submission)
      const outcome = this.#parts.below(3)
      try {
        if (outcome === 0) submission.apply()
        else if (outcome === 1) submission.applyPart?.(this.#parts)
      } catch {
        // the operation would have failed, but its caller no longer exists
      }
    }
  }

  losePower(): void {
    this.image.losePower(this.#power, this.conditions)
  }

  // ---- interface for processes

  submit<T>(submission: Submission<T>): void {
    this.#inFlight.add(submission as Submission<unknown>)
    const isImmediate =
      submission.operation === 'write' &&
      this.#chances.immediate.chance(this.conditions.immediateWriteChance) &&
      this.#stallMs(submission) === 0
    if (isImmediate) this.#complete(submission)
    else this.#completeAfter(this.#drawLatencyMs(submission.operation), submission)
  }

  /** May flip a bit of the data that was read. */
  disturb(target: Buffer, offset: number, length: number): void {
    if (this.#chances.flip.chance(this.conditions.flippedReadChance) && length > 0) {
      target[offset + this.#parts.below(length)] ^= 1 << this.#parts.below(8)
    }
  }

  drawsCached(): boolean {
    return this.#chances.cached.chance(this.conditions.cachedChance)
  }

  liesAtSync(): boolean {
    return this.#chances.lie.chance(this.conditions.lyingSyncChance)
  }

  checkRoomAtSync(): void {
    const { capacityBytes, isFullAtSync } = this.conditions
    if (isFullAtSync && this.image.usedBytes() > capacityBytes)
      throw createDiskError('ENOSPC', 'no space left on device')
  }

  #completeAfter<T>(delayMs: number, submission: Submission<T>): void {
    submission.process.after(delayMs, this.#traceLabel(submission), () => {
      const stallMs = this.#stallMs(submission)
      if (stallMs > 0) this.#completeAfter(stallMs, submission)
      else this.#complete(submission)
    })
  }

  #stallMs({ operation, path }: Submission<unknown>): number {
    let stallMs = operation === 'mkdir' ? Math.max(0, this.#mkdirStalledUntilMs - this.simulation.nowMs) : 0
    for (const [folder, untilMs] of this.#stalledUntilMs) {
      if (path.startsWith(folder)) stallMs = Math.max(stallMs, untilMs - this.simulation.nowMs)
    }
    return stallMs
  }

  /** Caches labels, because the trace has the hash of a known string but must compute the hash of a new string. */
  #traceLabel({ operation, path }: Submission<unknown>): string {
    const labels = this.#labels.get(path) ?? {}
    this.#labels.set(path, labels)
    labels[operation] ??= `disk.${operation} ${path}`
    return labels[operation]
  }

  #complete<T>(submission: Submission<T>): void {
    this.#inFlight.delete(submission as Submission<unknown>)
    const { conditions, image } = this
    image.capacityBytes = conditions.isFullAtSync ? Infinity : conditions.capacityBytes
    const code = this.#findFault(submission)
    if (code !== undefined) {
      this.simulation.trace.add(this.simulation.nowMs, this.name, `disk.fault ${code}`)
      submission.applyPart?.(this.#parts)
      submission.onSyncError?.()
      submission.reject(createDiskError(code, `${submission.operation} failed`, submission.path))
      return
    }
    let value: T
    try {
      value = submission.apply()
    } catch (error) {
      submission.reject(error as Error)
      return
    }
    submission.resolve(value)
  }

  #findFault(submission: Submission<unknown>): string | undefined {
    const { operation, path } = submission
    if (this.isReadOnly && CHANGES.has(operation)) return 'EROFS'
    for (const fault of this.#planned) {
      if (fault.operation !== operation || (fault.path !== undefined && !fault.path.test(path))) continue
      fault.times--
      if (fault.times === 0) this.#planned = this.#planned.filter((each) => each !== fault)
      return fault.code ?? 'EIO'
    }
    const { readErrorChance, writeErrorChance, syncErrorChance } = this.conditions
    if (operation === 'read' && this.#chances.read.chance(readErrorChance)) return 'EIO'
    if ((operation === 'write' || operation === 'truncate') && this.#chances.write.chance(writeErrorChance))
      return 'EIO'
    if ((operation === 'sync' || operation === 'syncDir') && this.#chances.sync.chance(syncErrorChance)) return 'EIO'
    return undefined
  }

  #drawLatencyMs(operation: DiskOperation): number {
    const { latencyMs, syncLatencyMs, slowChance, slowLatencyMs } = this.conditions
    const isSlow = this.#latencies.chance(slowChance)
    const [low, high] = isSlow
      ? slowLatencyMs
      : operation === 'sync' || operation === 'syncDir'
        ? syncLatencyMs
        : latencyMs
    return low + this.#latencies.float() * (high - low)
  }
}
