// Reads the content of a log file, decompressing it if necessary.
import { type Disk, type DiskFile, type FileStat, systemErrorCode } from '@odradek/world'
import { ARCHIVE_FORMATS, type ArchiveFormat } from './archives.ts'

const CHUNK_BYTES = 256 * 1024
const COMPRESSED_CHUNK_BYTES = 16 * 1024
export const COMPRESSION_SUFFIX = /\.(?:gz|zst|xz|bz2|lz4|lzma|lzo|lz|zip|Z)$/

export const isMissing = (error: unknown): boolean => ['ENOENT', 'ENOTDIR'].includes(systemErrorCode(error) ?? '')
export const isForbidden = (error: unknown): boolean => ['EACCES', 'EPERM'].includes(systemErrorCode(error) ?? '')
export const isLinkLoop = (error: unknown): boolean => systemErrorCode(error) === 'ELOOP'

export interface Readable {
  /** Returns fewer bytes if the content ends before `end`. */
  read(start: number, end: number): Promise<Buffer>
}

export class Content implements Readable {
  readonly isCompressed: boolean
  /** Why the content could not be read to its end. */
  damage: string | undefined
  readonly #file: DiskFile
  readonly #format: ArchiveFormat | undefined
  #isCorrupt = false

  private constructor(file: DiskFile) {
    this.#file = file
    this.isCompressed = COMPRESSION_SUFFIX.test(file.path)
    this.#format = ARCHIVE_FORMATS[COMPRESSION_SUFFIX.exec(file.path)?.[0] ?? '']
  }

  /** Undefined when the file does not exist. */
  static async open(disk: Disk, path: string): Promise<Content | undefined> {
    try {
      return new Content(await disk.open(path, 'read'))
    } catch (error) {
      if (isMissing(error)) return undefined
      throw error
    }
  }

  async read(start: number, end: number): Promise<Buffer> {
    return Buffer.concat(await Array.fromAsync(this.chunks(start, end)))
  }

  async *chunks(start: number, end: number): AsyncGenerator<Buffer> {
    if (!this.isCompressed) return yield* this.#storedChunks(start, end, CHUNK_BYTES)
    let position = 0
    for await (const chunk of this.#decompress()) {
      const wanted = chunk.subarray(Math.max(0, start - position), Math.min(chunk.length, end - position))
      if (wanted.length > 0) yield wanted
      position += chunk.length
      if (position >= end) return
    }
  }

  /** Like `chunks`, but never returns bytes that fail a checksum. For most archives, that takes an extra pass. */
  async *verifiedChunks(start: number, end: number): AsyncGenerator<Buffer> {
    if (this.isCompressed && !this.#format?.isVerifiedFirst) {
      await this.measure()
      if (this.#isCorrupt) return
    }
    yield* this.chunks(start, end)
  }

  /** Reads the whole file, and returns its uncompressed size. */
  async measure(): Promise<number> {
    let length = 0
    for await (const chunk of this.chunks(0, Infinity)) length += chunk.length
    return length
  }

  stat(): Promise<FileStat> {
    return this.#file.stat()
  }

  close(): Promise<void> {
    return this.#file.close()
  }

  async *#storedChunks(start: number, end: number, chunkBytes: number): AsyncGenerator<Buffer> {
    for (let position = start; position < end;) {
      const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, end - position))
      const read = await this.#file.read(position, chunk, 0, chunk.length)
      if (read > 0) yield chunk.subarray(0, read)
      if (read < chunk.length) return
      position += read
    }
  }

  async *#decompress(): AsyncGenerator<Buffer> {
    if (this.#format === undefined) {
      this.damage = `only ${Object.keys(ARCHIVE_FORMATS).join(', ')} archives are supported`
      return
    }

    // A disk error must fail the task instead of skipping the archive, but a decoder may wrap it in its own error.
    let diskError: unknown
    const stored = this.#storedChunks(0, Infinity, COMPRESSED_CHUNK_BYTES)
    const next = () =>
      stored.next().catch((error) => {
        diskError = error
        throw error
      })
    this.#isCorrupt = false
    try {
      yield* this.#format.decompress({ [Symbol.asyncIterator]: () => ({ next }) })
    } catch (error) {
      if (diskError !== undefined) throw diskError
      this.damage = (error as Error).message
      // Only zlib distinguishes a truncated archive, whose beginning is still usable.
      this.#isCorrupt = systemErrorCode(error) !== 'Z_BUF_ERROR'
    }
  }
}
