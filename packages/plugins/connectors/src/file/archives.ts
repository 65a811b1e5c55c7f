// Streaming decoders for compressed log files. Node provides gzip, zstd and zip. The xz and bzip2 libraries are
// loaded for the first such file.
import { createRequire } from 'node:module'
import { pipeline, type Transform } from 'node:stream'
import zlib, { createGunzip, createZstdDecompress } from 'node:zlib'
import { decodeWithSha256 } from './xz-sha256.ts'

export interface ArchiveFormat {
  /** Throws if the archive is corrupt or truncated. */
  decompress(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer>
  /** True if the decoder verifies each block before returning it. Other decoders find a bad checksum only afterwards. */
  readonly isVerifiedFirst?: boolean
}

type ByteStream = ReadableStream<Uint8Array>
type BitReader = { readonly bytesRead: number }

interface XzStreamClass {
  new (input: ByteStream): ByteStream
  _contextMutex: { acquire(): void; release(): void }
}

interface Bzip2Decoder {
  /** Returns the block size in units of 100,000 bytes. */
  header(bits: BitReader): number
  /** Decodes and verifies one block. Returns the running checksum, or null at the end of a stream. */
  decompress(bits: BitReader, write: (byte: number) => void, work: Int32Array, size: number, crc: number): number | null
}

const BZIP2_BLOCK_BYTES_MAX = 900_000
/** Enough input for any block: a Huffman code has at most 20 bits. */
const BZIP2_LOOKAHEAD_BYTES = 3 * BZIP2_BLOCK_BYTES_MAX
const OUTPUT_CHUNK_BYTES = 64 * 1024
const ZIP_MIB_MAX = 256

function load<Module>(name: string, file = ''): Module {
  try {
    return createRequire(import.meta.url)(name + file)
  } catch (cause) {
    throw new Error(`this format requires a package that is missing: npm install ${name}`, { cause })
  }
}

function zlibFormat(create: () => Transform): ArchiveFormat {
  // An error in either stage is thrown by the iterator.
  return { decompress: (chunks) => pipeline(chunks, create(), () => {}) }
}

async function* decompressXz(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const { XzReadableStream } = load<{ XzReadableStream: XzStreamClass }>('xz-decompress')
  // The library's lock allows one open archive in a process, but a reader looks at the start of the archive that it reads.
  XzReadableStream._contextMutex = { acquire() {}, release() {} }

  async function* decode(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const bytes of new XzReadableStream(ReadableStream.from(input)))
      yield Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  }
  try {
    yield* decodeWithSha256(chunks, decode)
  } catch (cause) {
    throw new Error('corrupt or truncated xz data, or an unsupported filter', { cause })
  }
}

/** Calls the library's block decoder directly, because its stream decodes all buffered blocks without backpressure. */
async function* decompressBzip2(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const decoder = load<Bzip2Decoder>('unbzip2-stream', '/lib/bzip2.js')
  const createBitReader = load<(next: () => Buffer) => BitReader>('unbzip2-stream', '/lib/bit_iterator.js')
  const input: Buffer[] = [Buffer.alloc(0)]
  const bits = createBitReader(() => {
    const chunk = input.shift()
    if (chunk === undefined) throw new Error('unexpected end of file')
    return chunk
  })
  const work = new Int32Array(BZIP2_BLOCK_BYTES_MAX)
  let inputBytes = 0
  let crc: number | null = null

  const decodeBlock = (): Buffer[] => {
    const output: Buffer[] = []
    let chunk = Buffer.allocUnsafe(OUTPUT_CHUNK_BYTES)
    let length = 0
    const write = (byte: number): void => {
      chunk[length++] = byte
      if (length < OUTPUT_CHUNK_BYTES) return
      output.push(chunk)
      chunk = Buffer.allocUnsafe(OUTPUT_CHUNK_BYTES)
      length = 0
    }
    try {
      if (crc === null) decoder.header(bits)
      crc = decoder.decompress(bits, write, work, work.length, crc ?? 0)
    } catch (cause) {
      throw new Error('corrupt or truncated bzip2 data', { cause })
    }
    return [...output, chunk.subarray(0, length)]
  }

  for await (const chunk of chunks) {
    input.push(chunk)
    inputBytes += chunk.length
    while (inputBytes - bits.bytesRead >= BZIP2_LOOKAHEAD_BYTES) yield* decodeBlock()
  }
  while (crc !== null || bits.bytesRead < inputBytes) yield* decodeBlock()
}

/** A zip archive ends with its directory, so the compressed bytes are held in memory. The text is streamed. */
async function* decompressZip(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  if (zlib.ZipEntry === undefined) throw new Error('zip archives require Node 26.8 or later')

  const input: Buffer[] = []
  let inputBytes = 0
  for await (const chunk of chunks) {
    input.push(chunk)
    inputBytes += chunk.length
    if (inputBytes > ZIP_MIB_MAX << 20) throw new Error(`a zip archive may have at most ${ZIP_MIB_MAX} MiB`)
  }

  const files = [...zlib.ZipEntry.read(Buffer.concat(input.splice(0)))].filter(({ isDirectory }) => !isDirectory)
  if (files.length !== 1) throw new Error(`a zip archive must contain one file, but this one has ${files.length}`)
  yield* files[0].contentIterator()
}

export const ARCHIVE_FORMATS: Readonly<Record<string, ArchiveFormat | undefined>> = {
  '.gz': zlibFormat(createGunzip),
  '.zst': zlibFormat(createZstdDecompress),
  '.xz': { decompress: decompressXz },
  '.bz2': { decompress: decompressBzip2, isVerifiedFirst: true },
  '.zip': { decompress: decompressZip }
}
