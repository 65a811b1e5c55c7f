// The text of a log file, which may be compressed.
import { pipeline, type Transform } from 'node:stream'
import { createGunzip, createZstdDecompress } from 'node:zlib'
import { type Disk, type DiskFile, type FileStat, systemErrorCode } from '@odradek/world'
import { readBzip2 } from './archives/bzip2.ts'
import { ArchiveError } from './archives/input.ts'
import { readXz } from './archives/xz.ts'

const CHUNK_BYTES = 256 * 1024
const COMPRESSED_CHUNK_BYTES = 16 * 1024
export const COMPRESSION_SUFFIX = /\.(?:gz|zst|xz|bz2|lz4|lzma|lzo|lz|zip|Z)$/

type Decompress = (chunks: AsyncIterable<Buffer>) => AsyncIterable<Buffer>

/** An error of either side ends the iteration. */
const through =
  (create: () => Transform): Decompress =>
  (chunks) =>
    pipeline(chunks, create(), () => {})

const DECOMPRESSORS: Readonly<Record<string, Decompress>> = {
  '.gz': through(createGunzip),
  '.zst': through(createZstdDecompress),
  '.xz': readXz,
  '.bz2': readBzip2
}

export const isMissing = (error: unknown): boolean => ['ENOENT', 'ENOTDIR'].includes(systemErrorCode(error) ?? '')
export const isForbidden = (error: unknown): boolean => ['EACCES', 'EPERM'].includes(systemErrorCode(error) ?? '')

export interface Readable {
  /** Has fewer bytes where the text ends before `end`. */
  read(start: number, end: number): Promise<Buffer>
}

export class Content implements Readable {
  readonly isCompressed: boolean
  /** Why the text has ended early. */
  damage: string | undefined
  readonly #file: DiskFile

  private constructor(file: DiskFile) {
    this.#file = file
    this.isCompressed = COMPRESSION_SUFFIX.test(file.path)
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

  stat(): Promise<FileStat> {
    return this.#file.stat()
  }

  close(): Promise<void> {
    return this.#file.close()
  }

  async *#storedChunks(start: number, end: number, chunkBytes: number): AsyncGenerator<Buffer> {
    for (let position = start; position < end; ) {
      const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, end - position))
      const read = await this.#file.read(position, chunk, 0, chunk.length)
      if (read > 0) yield chunk.subarray(0, read)
      if (read < chunk.length) return
      position += read
    }
  }

  async *#decompress(): AsyncGenerator<Buffer> {
    const suffix = COMPRESSION_SUFFIX.exec(this.#file.path)?.[0] ?? ''
    const decompress = DECOMPRESSORS[suffix]
    if (decompress === undefined) {
      this.damage = `of the compressed files, only ${Object.keys(DECOMPRESSORS).join(', ')} are read`
      return
    }
    try {
      yield* decompress(this.#storedChunks(0, Infinity, COMPRESSED_CHUNK_BYTES))
    } catch (error) {
      if (!(error instanceof ArchiveError) && !systemErrorCode(error)?.startsWith('Z')) throw error
      this.damage = (error as Error).message
    }
  }
}
