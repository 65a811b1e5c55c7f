// The parts of hyparquet-writer that are used: the footer of a file, and Snappy.

import { brotliCompressSync, constants, gzipSync, zstdCompressSync } from 'node:zlib'
import { importOptional, PARQUET_WRITER } from '../../optional-package.ts'
import type { Compress } from './pages.ts'

interface ByteWriter {
  readonly buffer: ArrayBuffer
  readonly offset: number
  appendBytes(bytes: Uint8Array): void
}

export interface FooterWriter {
  readonly writer: ByteWriter
  readonly compressors: Readonly<Partial<Record<string, Compress>>>
  readonly row_groups: object[]
  readonly pendingIndexes: object[]
  num_rows: bigint
  finish(): void
}

export interface WriterLibrary {
  ByteWriter: new (bytes?: number) => ByteWriter
  ParquetWriter: new (options: object) => FooterWriter
}

const compressors: Readonly<Record<string, Compress>> = {
  UNCOMPRESSED: (page) => Buffer.from(page),
  GZIP: gzipSync,
  ZSTD: zstdCompressSync,
  // Brotli's default quality would block the worker for a second for each megabyte.
  BROTLI: (page: Uint8Array) => brotliCompressSync(page, { params: { [constants.BROTLI_PARAM_QUALITY]: 2 } })
}

export const loadWriterLibrary = (): Promise<WriterLibrary> => importOptional<WriterLibrary>(PARQUET_WRITER)

/** `codec` is a Parquet codec name, such as ZSTD. */
export function findCompress({ ByteWriter, ParquetWriter }: WriterLibrary, codec: string): Compress | undefined {
  return new ParquetWriter({ writer: new ByteWriter(), compressors }).compressors[codec]
}
