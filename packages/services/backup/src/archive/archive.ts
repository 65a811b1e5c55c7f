// The manifests and chunks of all backups in one location (docs/operate/backup/format.md).
//
// Manifests and chunks are immutable, and their names contain their checksums. A torn write is therefore harmless: a
// manifest is valid only once its empty `.done` object exists, and a reader can use any intact chunk that contains the
// wanted offset.
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { errorText, OdradekError } from '@odradek/base'
import { iterateBatches, type RecordBatch } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { type Advance, suppressUnhandledRejection } from '../steps.ts'
import { Lease } from './leases.ts'
import { FORMAT_VERSION, type Manifest, type SavedLog } from './manifest.ts'
import { type Allocate, type Objects, openObjects } from './objects.ts'
import type { Spool } from './spool.ts'

export interface Chunk {
  readonly key: string
  readonly startOffset: number
  readonly endOffset: number
  readonly timeMs: number
  readonly crc: number
  /** A verification or a backup found that the chunk does not match its checksum. */
  readonly isDamaged: boolean
}

type Series = Pick<SavedLog, 'topicId' | 'partition' | 'series'>

export interface ListedBackup {
  readonly number: number
  readonly sha256: string
  /** The backup contains records that the cluster has lost, so it is not pruned. */
  readonly isHeld?: boolean
  /** The operator has released the hold, so only the count and age limits of --keep retain the backup. */
  readonly isReleased?: boolean
}

const digits = (value: number, count: number): string => String(value).padStart(count, '0')
const digest = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex')
export const manifestName = ({ number, sha256 }: ListedBackup): string => `backups/${digits(number, 8)}-${sha256}`
/** The id is in hexadecimal, because some disks ignore the case of names. */
export const topicFolder = (topicId: string): string => `topics/${Buffer.from(topicId, 'base64url').toString('hex')}`
export const seriesFolder = ({ topicId, partition, series }: Series): string =>
  `${topicFolder(topicId)}/${partition}-${series}`

function reusedBuffer(): Allocate {
  let buffer = Buffer.alloc(0)
  return (length) => {
    // Allocate some headroom, because the chunks of a partition vary slightly in size.
    if (buffer.length < length) buffer = Buffer.allocUnsafeSlow(Math.ceil(length * 1.1))
    return buffer.subarray(0, length)
  }
}

/** `location` is an absolute path or `s3://BUCKET/PREFIX`. S3's settings come from AWS's environment variables. */
export function openArchive(world: World, location: string, signal: AbortSignal): Archive {
  return new Archive(world, openObjects(world, location, signal))
}

export class Archive {
  readonly location: string
  readonly objects: Objects
  readonly world: World
  readonly #spool: Spool | undefined

  constructor(world: World, objects: Objects, spool?: Spool) {
    this.location = objects.location
    this.objects = objects
    this.world = world
    this.#spool = spool
  }

  withSpool(spool: Spool | undefined): Archive {
    return new Archive(this.world, this.objects, spool)
  }

  /** Takes a read lease, which prevents pruning until it is disposed. Call this before listing the backups. */
  async protect(warn: (message: string) => void): Promise<AsyncDisposable | undefined> {
    // Writing a lease would create a mistyped location.
    if ((await this.list()).finished.length === 0) return undefined

    try {
      return await Lease.take(this.world, this.objects, 'read')
    } catch (error) {
      this.objects.signal.throwIfAborted()
      warn(
        `Do not prune this location until the command has finished, because it cannot write a lease: ${errorText(error)}`
      )
      return undefined
    }
  }

  /** The finished backups, oldest first, and the number of a newer unfinished backup, if there is one. */
  async list(): Promise<{ finished: ListedBackup[]; unfinished: number | undefined }> {
    const names = await this.objects.list('backups')
    const all = new Set(names)
    const finished = names.flatMap((name) => {
      const [, number, sha256] = /^(\d{8})-([0-9a-f]{64})\.done$/.exec(name) ?? []
      if (number === undefined) return []

      const isReleased = all.has(`${number}-${sha256}.released`)
      return [
        { number: Number(number), sha256, isReleased, isHeld: !isReleased && all.has(`${number}-${sha256}.hold`) }
      ]
    })
    const newest = Number(names.findLast((name) => /^\d{8}[-.]/.test(name))?.slice(0, 8))
    return { finished, unfinished: newest > (finished.at(-1)?.number ?? 0) ? newest : undefined }
  }

  /** Lists the finished backups, and throws if there are none. */
  async requireBackups(warn: (message: string) => void): Promise<ListedBackup[]> {
    const { finished, unfinished } = await this.list()
    if (unfinished !== undefined)
      warn(`Backup ${unfinished} is partial and is not used: it is still running, or was interrupted.`)
    if (finished.length === 0) throw new OdradekError('BACKUP_REFUSED', `${this.location} has no finished backup.`)
    return finished
  }

  async readManifest(listed: ListedBackup): Promise<Manifest> {
    const key = `${manifestName(listed)}.json`
    const bytes = await this.objects.get(key)
    if (bytes === undefined) throw this.#damaged(`${key} is missing`)
    if (digest(bytes) !== listed.sha256) throw this.#damaged(`${key} does not match its checksum`)
    const manifest = JSON.parse(String(bytes)) as Manifest
    if (manifest.version <= FORMAT_VERSION) return manifest
    throw new OdradekError(
      'USAGE',
      `Backup ${listed.number} has version ${manifest.version} of the format. Use a newer release of Odradek.`
    )
  }

  async begin(number: number): Promise<void> {
    await this.objects.put(`backups/${digits(number, 8)}.begun`)
  }

  /** Keeps a backup from being pruned, because the cluster has lost records of these topics. */
  async hold(listed: ListedBackup, topics: readonly string[]): Promise<void> {
    const all = new Set([...(await this.readLostTopics(listed)), ...topics])
    await this.objects.put(`${manifestName(listed)}.hold`, Buffer.from([...all].join('\n')))
    if (listed.isReleased) await this.objects.delete(`${manifestName(listed)}.released`)
  }

  async release(listed: ListedBackup): Promise<void> {
    await this.objects.put(`${manifestName(listed)}.released`)
  }

  /** The topics for which a backup is held. */
  async readLostTopics(listed: ListedBackup): Promise<string[]> {
    const bytes = await this.objects.get(`${manifestName(listed)}.hold`)
    return bytes?.length ? String(bytes).split('\n') : []
  }

  /** The names of the backups that have a `.hold` object, without the folder. */
  async listHolds(): Promise<{ held: string[]; released: string[] }> {
    const names = await this.objects.list('backups')
    const all = names.filter((name) => name.endsWith('.hold')).map((name) => name.slice(0, -'.hold'.length))
    const { held = [], released = [] } = Object.groupBy(all, (name) =>
      names.includes(`${name}.done`) && !names.includes(`${name}.released`) ? 'held' : 'released'
    )
    return { held, released }
  }

  async finish(manifest: Manifest): Promise<void> {
    const bytes = Buffer.from(`${JSON.stringify(manifest)}\n`)
    const name = manifestName({ number: manifest.number, sha256: digest(bytes) })
    await this.objects.put(`${name}.json`, bytes)
    await this.objects.put(`${name}.done`)
  }

  async writeChunk(series: Series, chunk: Omit<Chunk, 'key' | 'crc' | 'isDamaged'>, bytes: Buffer): Promise<void> {
    const crc = crc32(bytes).toString(16).padStart(8, '0')
    const name = `${digits(chunk.startOffset, 20)}-${digits(chunk.endOffset, 20)}-${Math.floor(chunk.timeMs)}-${crc}`
    await this.objects.put(`${seriesFolder(series)}/${name}.log`, bytes)
  }

  /** Oldest first: compaction may have removed records from a later copy of the same offsets. */
  listChunks(series: Series): Promise<Chunk[]> {
    return this.listChunksIn(seriesFolder(series))
  }

  async listChunksIn(folder: string): Promise<Chunk[]> {
    const names = new Set(await this.objects.list(folder))
    const chunks = [...names].flatMap((name) => {
      const parts = /^(\d{20})-(\d{20})-(\d+)-([0-9a-f]{8})\.log$/.exec(name)
      if (parts === null) return []

      const [startOffset, endOffset, timeMs] = parts.slice(1, 4).map(Number)
      const crc = Number.parseInt(parts[4], 16)
      return [
        { key: `${folder}/${name}`, startOffset, endOffset, timeMs, crc, isDamaged: names.has(`${name}.damaged`) }
      ]
    })
    return chunks.sort((a, b) => a.timeMs - b.timeMs)
  }

  /** Reads and verifies a chunk. A corrupt chunk returns undefined, and is flagged so that no later backup uses it. */
  async checkChunk(chunk: Chunk): Promise<RecordBatch[] | undefined> {
    const bytes = await this.objects.get(chunk.key)
    if (bytes === undefined) return undefined
    if (crc32(bytes) === chunk.crc) return iterateBatches(bytes)

    await this.objects.put(`${chunk.key}.damaged`)
    return undefined
  }

  /** Reads an intact chunk that contains the offset, or reports why there is none. */
  async readChunk(
    chunks: readonly Chunk[],
    offset: number,
    allocate?: Allocate
  ): Promise<(Chunk & { batches: RecordBatch[] }) | string> {
    let problem = 'is missing'
    for (const chunk of chunks) {
      if (offset < chunk.startOffset || chunk.endOffset <= offset) continue

      const spooled = await this.#spool?.get(chunk.key, allocate)
      if (spooled !== undefined && crc32(spooled) === chunk.crc) return { ...chunk, batches: iterateBatches(spooled) }

      const bytes = await this.objects.get(chunk.key, allocate)
      if (bytes === undefined) continue
      if (crc32(bytes) === chunk.crc) {
        await this.#spool?.add(chunk.key, bytes)
        return { ...chunk, batches: iterateBatches(bytes) }
      }
      problem = `does not match its checksum: ${chunk.key}`
    }
    return problem
  }

  /** Yields the batches of a partition, one chunk at a time. The caller may modify their bytes. */
  read(log: SavedLog, advance?: Advance): AsyncGenerator<RecordBatch[]> {
    return this.#read(log, advance, [])
  }

  /**
   * Like `read`, but reuses its buffers, so batches are valid only until the next iteration. Allocating a buffer for
   * each chunk would cause full garbage collections.
   */
  borrow(log: SavedLog, advance?: Advance): AsyncGenerator<RecordBatch[]> {
    return this.#read(log, advance, [reusedBuffer(), reusedBuffer()])
  }

  /** A batch is valid only during the call to `visit`. */
  async scan(log: SavedLog, advance: Advance, visit: (batch: RecordBatch) => void): Promise<void> {
    for await (const batches of this.borrow(log, advance)) {
      for (const batch of batches) visit(batch)
    }
  }

  async *#read(log: SavedLog, advance: Advance | undefined, buffers: Allocate[]): AsyncGenerator<RecordBatch[]> {
    let offset = log.startOffset
    if (offset >= log.endOffset) return

    const chunks = await this.listChunks(log)
    let next = this.readChunk(chunks, offset, buffers.at(0))
    for (let turn = 1; offset < log.endOffset; turn++) {
      const chunk = await next
      if (typeof chunk === 'string')
        throw this.#damaged(`the chunk of ${log.topic}-${log.partition} with offset ${offset} ${chunk}`)

      // The next chunk is read while the caller works on this one.
      if (chunk.endOffset < log.endOffset)
        next = suppressUnhandledRejection(this.readChunk(chunks, chunk.endOffset, buffers.at(turn % 2)))
      yield chunk.batches.filter(({ nextOffset }) => offset < nextOffset && nextOffset <= log.endOffset)
      advance?.(chunk.endOffset - offset)
      offset = chunk.endOffset
    }
  }

  #damaged(problem: string): OdradekError {
    return new OdradekError('BACKUP_DAMAGED', `The backup in ${this.location} is damaged: ${problem}`)
  }
}
