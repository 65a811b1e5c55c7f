// The parts of hyparquet-writer and hyparquet that tables use: footers, Snappy, and the reader.

import { importOptional, PARQUET_READER, PARQUET_WRITER } from '../../optional-package.ts'
import type { Compress } from './pages.ts'

export interface ByteWriter {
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

export interface SchemaElement {
  name: string
  type?: string
  field_id?: number
  converted_type?: string | undefined
  logical_type?: { unit?: string } | undefined
}

export interface SchemaTree {
  readonly element: SchemaElement
  readonly children: readonly SchemaTree[]
  readonly path: string[]
}

export interface ColumnChunk {
  readonly offset_index_offset?: bigint
  readonly meta_data: {
    path_in_schema: string[]
    readonly dictionary_page_offset?: bigint
    readonly data_page_offset: bigint
    readonly total_compressed_size: bigint
  }
}

export interface Footer {
  readonly schema: readonly SchemaElement[]
  readonly row_groups: readonly {
    readonly num_rows: bigint
    readonly columns: readonly ColumnChunk[]
  }[]
}

interface Writer {
  ByteWriter: new (bytes?: number) => ByteWriter
  ParquetWriter: new (options: object) => FooterWriter
}

interface Reader {
  parquetMetadataAsync(file: object, options: { initialFetchSize: number }): Promise<Footer>
  parquetSchema(footer: Footer): SchemaTree
  parquetReadObjects(options: object): Promise<unknown[]>
  readOffsetIndex(reader: { view: DataView; offset: number }): { page_locations: { first_row_index: bigint }[] }
}

export type Parquet = Writer & Reader

export async function loadParquet(): Promise<Parquet> {
  return { ...(await importOptional<Writer>(PARQUET_WRITER)), ...(await importOptional<Reader>(PARQUET_READER)) }
}
