// Runs gzip and zstd on the libuv thread pool, which the whole process shares. One thread is reserved for disk I/O.
import { availableParallelism } from 'node:os'
import { constants, createInflateRaw, createZstdDecompress, gzip, type InflateRaw, zstdCompress } from 'node:zlib'
import type { CodecThread, CodecThreads } from '../../ports.ts'

/** The size of the reused output buffer. Larger outputs need additional temporary buffers. */
const ROOM_BYTES = 1280 * 1024
/** Requests count against the memory limit only while their connection is open, so the queue has a separate limit. */
const QUEUED_BYTES_MAX = 64 * 1024 * 1024
const POOL_THREADS_DEFAULT = 4

/** A node:zlib stream that is reset for each input, because creating a stream costs more than a small batch. */
class Decoder {
  isUsable = true
  readonly #stream: InflateRaw
  #chunks: Buffer[] = []
  #roomBytes = 0
  #onDone: (output: Buffer | undefined) => void = () => {}

  constructor(format: 'deflate' | 'zstd') {
    // Z_FINISH turns truncated input into an error.
    const inflater = () => createInflateRaw({ chunkSize: ROOM_BYTES, flush: constants.Z_FINISH })
    // Node's types lack the `reset` of its zstd streams.
    this.#stream = format === 'zstd' ? (createZstdDecompress({ chunkSize: ROOM_BYTES }) as InflateRaw) : inflater()
    this.#stream.on('error', () => this.#giveUp())
    this.#stream.push = (chunk: Buffer | null) => {
      if (chunk === null) return true
      this.#chunks.push(chunk)
      this.#roomBytes -= chunk.length
      if (this.#roomBytes < 0) this.#giveUp()
      return true
    }
  }

  decode(input: Buffer, outputBytesMax: number): Promise<Buffer | undefined> {
    const stream = this.#stream
    stream.reset()
    // Rewind the stream's output buffer. A Node release without this private field still works, but allocates more.
    Object.assign(stream, { _outOffset: 0 })
    this.#roomBytes = outputBytesMax
    const readBefore = stream.bytesWritten
    return new Promise((resolve) => {
      this.#onDone = resolve
      stream._transform(input, 'binary', () => {
        const chunks = this.#chunks.splice(0)
        if (stream.destroyed || stream.bytesWritten - readBefore !== input.length) this.#giveUp()
        else resolve(chunks.length === 1 ? chunks[0] : Buffer.concat(chunks))
      })
    })
  }

  #giveUp(): void {
    this.isUsable = false
    this.#chunks = []
    this.#stream.destroy()
    this.#onDone(undefined)
  }
}

class NodeCodecThread implements CodecThread {
  readonly #decoders: { deflate?: Decoder; zstd?: Decoder } = {}

  decompress(format: 'deflate' | 'zstd', input: Buffer, outputBytesMax: number): Promise<Buffer | undefined> {
    const known = this.#decoders[format]
    const decoder = known?.isUsable === true ? known : new Decoder(format)
    this.#decoders[format] = decoder
    return decoder.decode(input, outputBytesMax)
  }

  compress(format: 'gzip' | 'zstd', input: Buffer, level: number): Promise<Buffer> {
    // Each full chunk costs a trip to the event loop.
    const chunkSize = Math.max(constants.Z_DEFAULT_CHUNK, input.length >> 1)
    return new Promise((resolve, reject) => {
      const done = (error: Error | null, output: Buffer) => (error === null ? resolve(output) : reject(error))
      if (format === 'gzip') gzip(input, { level, chunkSize }, done)
      else
        zstdCompress(
          input,
          { params: { [constants.ZSTD_c_compressionLevel]: level }, chunkSize, pledgedSrcSize: input.length },
          done
        )
    })
  }
}

export class NodeCodecThreads implements CodecThreads {
  /** The most recently used thread is reused first, so that a light load needs the buffers of only one thread. */
  #free: CodecThread[] | undefined
  readonly #queue: ((thread: CodecThread) => void)[] = []
  #queuedBytes = 0

  run<T>(inputBytes: number, job: (thread: CodecThread) => Promise<T>): Promise<T> | undefined {
    this.#free ??= Array.from({ length: threadCount() }, () => new NodeCodecThread())
    const thread = this.#free.pop()
    if (thread !== undefined) return this.#runOn(thread, job)
    if (this.#queuedBytes + inputBytes > QUEUED_BYTES_MAX) return undefined
    this.#queuedBytes += inputBytes
    return new Promise((resolve) =>
      this.#queue.push((freed) => {
        this.#queuedBytes -= inputBytes
        resolve(this.#runOn(freed, job))
      })
    )
  }

  async #runOn<T>(thread: CodecThread, job: (thread: CodecThread) => Promise<T>): Promise<T> {
    try {
      return await job(thread)
    } finally {
      const next = this.#queue.shift()
      if (next === undefined) this.#free?.push(thread)
      else next(thread)
    }
  }
}

/** A thread is idle while the event loop validates its output, so it takes one extra thread to keep all cores busy. */
function threadCount(): number {
  const poolThreads = Number.parseInt(process.env.UV_THREADPOOL_SIZE ?? '', 10) || POOL_THREADS_DEFAULT
  return Math.max(1, Math.min(poolThreads - 1, availableParallelism() + 1))
}
