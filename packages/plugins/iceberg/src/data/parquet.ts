// Loads the Parquet libraries, and declares the parts of hyparquet that tables use.

import { importOptional, loadWriterLibrary, PARQUET_READER, type WriterLibrary } from '@odradek/connectors/shared'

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

interface Reader {
  parquetMetadataAsync(file: object, options: { initialFetchSize: number }): Promise<Footer>
  parquetSchema(footer: Footer): SchemaTree
  parquetReadObjects(options: object): Promise<unknown[]>
  readOffsetIndex(reader: { view: DataView; offset: number }): { page_locations: { first_row_index: bigint }[] }
}

export type Parquet = WriterLibrary & Reader

export async function loadParquet(): Promise<Parquet> {
  return { ...(await loadWriterLibrary()), ...(await importOptional<Reader>(PARQUET_READER)) }
}
