// Builds a Parquet file in memory, row by row, for the S3 sink and for Iceberg tables.
//
// Rows are compressed one block at a time, so that no call blocks for long, and hyparquet-writer is used only for the
// footer. That library needs a whole row group as JavaScript values and encodes it in one call, which takes 1.3 to 2.2
// s for 200,000 rows of text. The longest call here takes 0.05 to 0.2 s.

import { Chunk, type ChunkOptions, compressedBytes, PAGE_OVERHEAD_BYTES } from './chunk.ts'
import type { EncodedPage } from './dictionary.ts'
import type { Layout, Row } from './layout.ts'
import type { FooterWriter, WriterLibrary } from './library.ts'
import { type PageBuilder, type Statistics, sumStatistics } from './pages.ts'
import { Bytes } from './plain.ts'

export interface FileOptions extends ChunkOptions {
  /** Parquet's name for the codec that `compress` implements. */
  readonly codec: string
  readonly pageRows: number
  readonly rowGroupBytes: number
  /** A row group is closed after the page that reaches this row count. */
  readonly rowGroupRows?: number
}

export interface ClosedFile {
  readonly bytes: Buffer
  readonly rows: number
  /** The position of each row group. */
  readonly groupOffsets: readonly number[]
  /** In the order of the layout's columns. */
  readonly columns: readonly (Statistics & { readonly compressedBytes: number })[]
}

interface RowGroup {
  readonly chunks: readonly Chunk[]
  /** The row count of each page, which is the same in all columns. */
  readonly pageRows: number[]
  /** Measured with plain encoding. */
  uncompressedBytes: number
}

/** A little less than a power of two, because the block's buffer doubles. */
const BLOCK_BYTES = 2_000_000
/** An estimate of the object overhead per file. */
const FILE_OVERHEAD_BYTES = 1500
/** Java readers ignore the min/max statistics of strings unless `created_by` has this format. */
const CREATED_BY = 'odradek version 1.0.0 (build 0)'

export class ParquetFile {
  readonly #layout: Layout
  readonly #options: FileOptions
  readonly #groups: RowGroup[] = []
  #openGroup: RowGroup | undefined
  #block = new Bytes()
  #blockRows = 0
  #rows = 0
  #pageBytes = 0
  #chunkBytes = 0

  constructor(layout: Layout, options: FileOptions) {
    this.#layout = layout
    this.#options = options
  }

  get memoryBytes(): number {
    return FILE_OVERHEAD_BYTES + this.blockBytes + this.#chunkBytes
  }

  get blockBytes(): number {
    return this.#block.buffer.length
  }

  /** The size of the compressed pages so far, with plain encoding. */
  get pageBytes(): number {
    return this.#pageBytes
  }

  add(row: Row): void {
    this.#layout.append(this.#block, row)
    this.#rows++
    if (++this.#blockRows === this.#options.pageRows || this.#block.length >= BLOCK_BYTES) this.#compressBlock()
  }

  /** Compresses the block early, if that saves memory. */
  shrink(): void {
    if (this.blockBytes < 4 * PAGE_OVERHEAD_BYTES * this.#layout.columns.length) return
    this.#compressBlock()
    this.#block = new Bytes()
  }

  close({ ByteWriter, ParquetWriter }: WriterLibrary): ClosedFile {
    this.#compressBlock({ isLast: true })
    this.#finishGroup()

    const writer = new ByteWriter(FILE_OVERHEAD_BYTES + this.#chunkBytes)
    const file = new ParquetWriter({ writer, schema: this.#layout.elements, createdBy: CREATED_BY })
    const groupOffsets = this.#groups.map((group) => this.#writeRowGroup(file, group))
    file.num_rows = BigInt(this.#rows)
    file.finish()

    const columns = this.#layout.columns.map((_, position) => {
      const chunks = this.#groups.map((group) => group.chunks[position])
      const statistics = sumStatistics(chunks.flatMap((chunk) => chunk.pages))
      return { ...statistics, compressedBytes: compressedBytes(chunks.flatMap((chunk) => chunk.storedPages)) }
    })
    return { bytes: Buffer.from(writer.buffer, 0, writer.offset), rows: this.#rows, groupOffsets, columns }
  }

  #compressBlock({ isLast } = { isLast: false }): void {
    if (this.#blockRows === 0) return
    const { columns, scratch } = this.#layout
    this.#openGroup ??= {
      chunks: columns.map((column) => new Chunk(column, this.#options)),
      pageRows: [],
      uncompressedBytes: 0
    }
    const group = this.#openGroup

    this.#layout.split(this.#block)
    if (group.pageRows.length > 0) this.#chunkBytes -= memoryBytes(group)
    const pages = group.chunks.map((chunk) => chunk.addPage(scratch, { isLast }))
    this.#chunkBytes += memoryBytes(group)
    this.#pageBytes += compressedBytes(pages)
    group.uncompressedBytes += uncompressedBytes(pages)
    group.pageRows.push(this.#blockRows)
    this.#blockRows = 0

    const { rowGroupBytes, rowGroupRows = Number.POSITIVE_INFINITY } = this.#options
    const isFull = group.uncompressedBytes >= rowGroupBytes || sum(group.pageRows, (rows) => rows) >= rowGroupRows
    if (isFull) this.#finishGroup()
  }

  #finishGroup(): void {
    const group = this.#openGroup
    if (group === undefined) return
    this.#chunkBytes -= memoryBytes(group)
    for (const chunk of group.chunks) chunk.finish(this.#layout.scratch)
    this.#chunkBytes += memoryBytes(group)
    this.#groups.push(group)
    this.#openGroup = undefined
  }

  /** Returns the position of the row group. */
  #writeRowGroup(file: FooterWriter, { chunks, pageRows }: RowGroup): number {
    const start = file.writer.offset
    file.row_groups.push({
      columns: chunks.map((chunk) => this.#writeChunk(file, chunk, pageRows)),
      num_rows: BigInt(sum(pageRows, (rows) => rows)),
      file_offset: BigInt(start),
      total_byte_size: BigInt(sum(chunks, (chunk) => uncompressedBytes(chunk.storedPages))),
      total_compressed_size: BigInt(file.writer.offset - start)
    })
    return start
  }

  #writeChunk({ writer, pendingIndexes }: FooterWriter, given: Chunk, pageRows: readonly number[]): object {
    const { column, pages, dictionaryPage, storedPages } = given
    const start = BigInt(writer.offset)
    if (dictionaryPage) writer.appendBytes(dictionaryPage.bytes)
    let rows = 0n
    const locations = pages.map(({ bytes }, index) => {
      const location = { offset: BigInt(writer.offset), compressed_page_size: bytes.length, first_row_index: rows }
      writer.appendBytes(bytes)
      rows += BigInt(pageRows[index])
      return location
    })

    const statistics = sumStatistics(pages)
    const chunk = {
      file_offset: 0n,
      meta_data: {
        type: column.plain.element.type,
        encodings: [dictionaryPage ? 'PLAIN_DICTIONARY' : 'PLAIN', 'RLE'],
        path_in_schema: column.nesting.path,
        codec: this.#options.codec,
        num_values: BigInt(statistics.values),
        total_compressed_size: BigInt(compressedBytes(storedPages)),
        total_uncompressed_size: BigInt(uncompressedBytes(storedPages)),
        dictionary_page_offset: dictionaryPage && start,
        data_page_offset: locations[0].offset,
        statistics: { null_count: BigInt(statistics.nulls), ...footerBounds(column, statistics) }
      }
    }
    pendingIndexes.push({ chunk, offsetIndex: { page_locations: locations } })
    return chunk
  }
}

/**
 * Omits the bounds if there is a NaN, which readers would otherwise skip. Parquet requires a zero bound to cover both
 * -0 and +0.
 */
function footerBounds({ isFloat }: PageBuilder, { nans, least, greatest }: Statistics): object {
  if (nans > 0) return {}
  return { min_value: isFloat && least === 0 ? -0 : least, max_value: greatest === 0 ? 0 : greatest }
}

const sum = <T>(items: readonly T[], count: (item: T) => number): number =>
  items.reduce((total, item) => total + count(item), 0)
const uncompressedBytes = (pages: readonly EncodedPage[]): number => sum(pages, (page) => page.uncompressedBytes)
const memoryBytes = ({ chunks }: RowGroup): number => sum(chunks, (chunk) => chunk.memoryBytes)
