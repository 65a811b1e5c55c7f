// A Parquet file in memory that takes rows. It compresses one block at a time, so that no call takes long.

import type { Layout } from './layout.ts'
import { type Page, type PageBuilder, type Statistics, sumStatistics } from './pages.ts'
import type { FooterWriter, Parquet } from './parquet.ts'
import { Bytes } from './plain.ts'
import { lowerBound, upperBound } from './primitives.ts'
import type { WriteProperties } from './properties.ts'
import type { FileDescription, Primitive, Row, WrittenFile } from './types.ts'

export type FileIdentity = Pick<
  FileDescription,
  'content' | 'path' | 'specId' | 'partition' | 'equalityIds' | 'referencedPath'
>
type Metrics = Omit<FileDescription, keyof FileIdentity | 'recordCount' | 'fileSizeBytes' | 'splitOffsets'>

/** The same rows in a page of each column. */
interface PageSet {
  readonly rows: number
  readonly pages: readonly Page[]
}

/** A little less than a power of two, because the block's buffer doubles. */
const BLOCK_BYTES = 500_000
const BLOCK_ROWS = 10_000
/** Estimates of the objects around the bytes. */
const FILE_OVERHEAD_BYTES = 1500
const PAGE_OVERHEAD_BYTES = 600
/** Java ignores the bounds of strings unless the writer's name has this form. */
const CREATED_BY = 'odradek version 1.0.0 (build 0)'

export class OpenFile {
  readonly #identity: FileIdentity
  readonly #layout: Layout
  readonly #properties: WriteProperties
  readonly #pageSets: PageSet[] = []
  #block = new Bytes()
  #blockRows = 0
  #rows = 0
  #pageBytes = 0
  #overheadBytes = FILE_OVERHEAD_BYTES

  constructor(identity: FileIdentity, layout: Layout, properties: WriteProperties) {
    this.#identity = identity
    this.#layout = layout
    this.#properties = properties
  }

  get memoryBytes(): number {
    return this.blockBytes + this.#pageBytes + this.#overheadBytes
  }

  get blockBytes(): number {
    return this.#block.buffer.length
  }

  get isFull(): boolean {
    return this.#pageBytes > this.#properties.fileBytes
  }

  add(row: Row): void {
    this.#layout.append(this.#block, row)
    this.#rows++
    if (++this.#blockRows === BLOCK_ROWS || this.#block.length >= BLOCK_BYTES) this.#compressBlock()
  }

  /** Compresses the block early, if that saves memory. */
  shrink(): void {
    if (this.blockBytes < 4 * PAGE_OVERHEAD_BYTES * this.#layout.columns.length) return
    this.#compressBlock()
    this.#block = new Bytes()
  }

  close({ ByteWriter, ParquetWriter }: Parquet): WrittenFile {
    this.#compressBlock()
    const writer = new ByteWriter(this.#pageBytes + this.#overheadBytes)
    const file = new ParquetWriter({ writer, schema: this.#layout.elements, createdBy: CREATED_BY })
    const splitOffsets = this.#rowGroups().map((group) => this.#writeRowGroup(file, group))
    file.num_rows = BigInt(this.#rows)
    file.finish()
    const sizes = { recordCount: this.#rows, fileSizeBytes: writer.offset, splitOffsets }
    return {
      description: { ...this.#identity, ...sizes, ...this.#metrics() },
      bytes: Buffer.from(writer.buffer, 0, writer.offset)
    }
  }

  #compressBlock(): void {
    if (this.#blockRows === 0) return
    const pages = this.#layout.takePages(this.#block, this.#properties.compress)
    this.#pageSets.push({ rows: this.#blockRows, pages })
    this.#blockRows = 0
    this.#pageBytes += compressedBytes(pages)
    const length = (bound: Primitive | undefined): number => (typeof bound === 'object' ? bound.length : 0)
    this.#overheadBytes += sum(pages, (page) => PAGE_OVERHEAD_BYTES + length(page.least) + length(page.greatest))
  }

  #rowGroups(): PageSet[][] {
    const groups: PageSet[][] = []
    let room = 0
    for (const set of this.#pageSets) {
      if (room <= 0) {
        groups.push([])
        room = this.#properties.rowGroupBytes
      }
      groups[groups.length - 1].push(set)
      room -= uncompressedBytes(set.pages)
    }
    return groups
  }

  /** Returns the position of the row group. */
  #writeRowGroup(file: FooterWriter, group: readonly PageSet[]): number {
    const start = file.writer.offset
    file.row_groups.push({
      columns: this.#layout.columns.map((_, position) => this.#writeChunk(file, group, position)),
      num_rows: BigInt(sum(group, (set) => set.rows)),
      file_offset: BigInt(start),
      total_byte_size: BigInt(sum(group, (set) => uncompressedBytes(set.pages))),
      total_compressed_size: BigInt(file.writer.offset - start)
    })
    return start
  }

  #writeChunk({ writer, pendingIndexes }: FooterWriter, group: readonly PageSet[], position: number): object {
    const column = this.#layout.columns[position]
    const pages = group.map((set) => set.pages[position])
    let rows = 0n
    const locations = pages.map(({ bytes }, index) => {
      const location = { offset: BigInt(writer.offset), compressed_page_size: bytes.length, first_row_index: rows }
      writer.appendBytes(bytes)
      rows += BigInt(group[index].rows)
      return location
    })
    const statistics = sumStatistics(pages)
    const chunk = {
      file_offset: 0n,
      meta_data: {
        type: column.plain.element.type,
        encodings: ['PLAIN', 'RLE'],
        path_in_schema: column.nesting.path,
        codec: this.#properties.codec,
        num_values: BigInt(statistics.values),
        total_compressed_size: BigInt(compressedBytes(pages)),
        total_uncompressed_size: BigInt(uncompressedBytes(pages)),
        data_page_offset: locations[0].offset,
        statistics: { null_count: BigInt(statistics.nulls), ...footerBounds(column, statistics) }
      }
    }
    pendingIndexes.push({ chunk, offsetIndex: { page_locations: locations } })
    return chunk
  }

  #metrics(): Metrics {
    const metrics = {
      columnSizes: new Map<number, number>(),
      valueCounts: new Map<number, number>(),
      nullValueCounts: new Map<number, number>(),
      nanValueCounts: new Map<number, number>(),
      lowerBounds: new Map<number, Buffer>(),
      upperBounds: new Map<number, Buffer>()
    }
    for (const [position, { id, type, nesting, isFloat }] of this.#layout.columns.entries()) {
      const length = this.#properties.boundLength(nesting.name, position)
      if (length === undefined) continue
      const pages = this.#pageSets.map((set) => set.pages[position])
      metrics.columnSizes.set(id, compressedBytes(pages))
      // No reader filters by the contents of lists and maps.
      if (nesting.repetition > 0) continue
      const { values, nulls, nans, least, greatest } = sumStatistics(pages)
      metrics.valueCounts.set(id, values)
      metrics.nullValueCounts.set(id, nulls)
      if (isFloat) metrics.nanValueCounts.set(id, nans)
      if (length === 0 || least === undefined || greatest === undefined) continue
      metrics.lowerBounds.set(id, lowerBound(type, least, length))
      const upper = upperBound(type, greatest, length)
      if (upper) metrics.upperBounds.set(id, upper)
    }
    return metrics
  }
}

/** Readers would skip the NaN of a row group with bounds. Parquet wants a bound of zero to cover both zeros. */
function footerBounds({ isFloat }: PageBuilder, { nans, least, greatest }: Statistics): object {
  if (nans > 0) return {}
  return { min_value: isFloat && least === 0 ? -0 : least, max_value: greatest === 0 ? 0 : greatest }
}

const sum = <T>(items: readonly T[], count: (item: T) => number): number =>
  items.reduce((total, item) => total + count(item), 0)
const compressedBytes = (pages: readonly Page[]): number => sum(pages, (page) => page.bytes.length)
const uncompressedBytes = (pages: readonly Page[]): number => sum(pages, (page) => page.uncompressedBytes)
