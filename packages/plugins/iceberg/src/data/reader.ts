// Reads a Parquet file of a table into rows of today's schema. Columns are found by their field ids.

import { brotliDecompressSync, gunzipSync, zstdDecompressSync } from 'node:zlib'
import { ConfigError, Decimal, integer } from '@odradek/connect'
import type { ColumnChunk, Footer, Parquet, SchemaTree } from './parquet.ts'
import { children } from './schema.ts'
import type { NestedField, PrimitiveType, Row, StructType, Type, Value } from './types.ts'

type Decode = (stored: unknown) => Value
type Group = Record<string, unknown>

/** Below this size, the request overhead dominates the cost of a read. */
const REQUEST_BYTES = 64 * 1024

const decompressors = {
  ZSTD: (page: Uint8Array) => zstdDecompressSync(page),
  GZIP: (page: Uint8Array) => gunzipSync(page),
  BROTLI: (page: Uint8Array) => brotliDecompressSync(page)
}

/** A stored file, of which parts can be fetched. */
interface Source {
  readonly size: number
  read(start: number, end: number): Promise<Uint8Array>
}

/** Holds the parts of a file that were fetched. The library asks for each page, which would be a request each. */
class FetchedFile {
  readonly byteLength: number
  readonly #source: Source
  readonly #parts: { readonly start: number; readonly bytes: Uint8Array }[] = []

  constructor(source: Source) {
    this.#source = source
    this.byteLength = source.size
  }

  async fetch(start: number, end: number): Promise<Uint8Array> {
    const known = this.#parts.find((part) => part.start <= start && end <= part.start + part.bytes.length)
    if (known) return known.bytes.subarray(start - known.start, end - known.start)

    const bytes = await this.#source.read(start, end)
    if (bytes.length !== end - start) throw new Error('a Parquet file of the table is shorter than its manifest says')
    this.#parts.push({ start, bytes })
    return bytes
  }

  async slice(start: number, end = this.byteLength): Promise<ArrayBuffer> {
    return new Uint8Array(await this.fetch(start, end)).buffer
  }

  /** Columns that are close to each other come in one request. */
  async fetchChunks(chunks: readonly ColumnChunk[]): Promise<void> {
    const ranges: { start: number; end: number }[] = []
    for (const { meta_data: chunk } of chunks) {
      const start = Number(chunk.dictionary_page_offset || chunk.data_page_offset)
      const end = start + Number(chunk.total_compressed_size)
      const last = ranges.at(-1)
      if (last && start >= last.end && start - last.end < REQUEST_BYTES) last.end = end
      else ranges.push({ start, end })
    }
    for (const { start, end } of ranges) await this.fetch(start, end)
  }
}

/** Yields the rows in the order of the file, a page at a time. Columns that the file lacks are null. */
export async function* readRows(
  parquet: Parquet,
  given: Uint8Array | Source,
  schema: StructType
): AsyncIterable<Row[]> {
  const source =
    given instanceof Uint8Array
      ? { size: given.length, read: async (start: number, end: number) => given.subarray(start, end) }
      : given
  const file = new FetchedFile(source)
  const metadata = await parquet.parquetMetadataAsync(file, { initialFetchSize: REQUEST_BYTES })
  const tree = removeAnnotations(parquet, metadata)
  const decode = fieldsDecoder(schema.fields, tree)
  const wanted = tree.children.filter(({ element }) => schema.fields.some(({ id }) => id === element.field_id))
  const columns = wanted.map(({ element }) => element.name)
  const options = { file, metadata, columns, compressors: decompressors, utf8: false, useOffsetIndex: true }

  let rowStart = 0
  for (const group of metadata.row_groups) {
    await file.fetchChunks(group.columns.filter((chunk) => columns.includes(chunk.meta_data.path_in_schema[0])))
    const pageStarts = await readPageStarts(parquet, file, group.columns[0])
    const ends = [...pageStarts.slice(1), group.num_rows]
    for (const rowEnd of ends.map((end) => rowStart + Number(end))) {
      // Without a column the library gives no rows.
      const stored =
        columns.length === 0
          ? Array.from({ length: rowEnd - rowStart }, () => ({}))
          : await parquet.parquetReadObjects({ ...options, rowStart, rowEnd })
      yield stored.map(decode)
      rowStart = rowEnd
    }
  }
}

/** The indexes of all columns are at the end of the file, and are fetched together. */
async function readPageStarts(parquet: Parquet, file: FetchedFile, chunk: ColumnChunk): Promise<bigint[]> {
  if (!chunk.offset_index_offset) return []
  const bytes = await file.fetch(Number(chunk.offset_index_offset), file.byteLength)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return parquet.readOffsetIndex({ view, offset: 0 }).page_locations.map((page) => page.first_row_index)
}

/**
 * The library would round decimals and timestamps, and turn the keys of maps and the names of fields into properties.
 */
function removeAnnotations(parquet: Parquet, footer: Footer): SchemaTree {
  for (const [index, element] of footer.schema.entries()) {
    const { name, type, field_id, converted_type, logical_type } = element
    const isOtherUnit = converted_type?.endsWith('MILLIS') || (logical_type?.unit ?? 'MICROS') !== 'MICROS'
    if (type && (field_id === undefined || type === 'INT96' || isOtherUnit))
      throw new ConfigError(`The column ${name} of a Parquet file has no field id, or is not in microseconds`)
    Object.assign(element, { name: `f${index}`, converted_type: undefined, logical_type: undefined })
  }
  const tree = parquet.parquetSchema(footer)
  const paths = leafPaths(tree)
  for (const { columns } of footer.row_groups) {
    for (const [index, column] of columns.entries()) column.meta_data.path_in_schema = paths[index]
  }
  return tree
}

function leafPaths(tree: SchemaTree): string[][] {
  return tree.element.type ? [tree.path] : tree.children.flatMap(leafPaths)
}

function fieldsDecoder(fields: readonly NestedField[], tree: SchemaTree): (stored: unknown) => Row {
  const decoders = fields.map(({ id, type }): Decode => {
    const child = tree.children.find(({ element }) => element.field_id === id)
    if (child === undefined) return () => null
    const decode = decoder(type, child)
    return (group) => {
      const stored = (group as Group)[child.element.name] ?? null
      return stored === null ? null : decode(stored)
    }
  })
  return (group) => decoders.map((decode) => decode(group))
}

function decoder(type: Type, tree: SchemaTree): Decode {
  if (typeof type === 'string') return primitiveDecoder(type)
  if (type.type === 'struct') return fieldsDecoder(type.fields, tree)
  const [repeated] = tree.children
  const decodeEntry = fieldsDecoder(children(type), repeated)
  const decodeItem: Decode = type.type === 'map' ? decodeEntry : (entry) => decodeEntry(entry)[0]
  return (group) => ((group as Group)[repeated.element.name] as unknown[]).map(decodeItem)
}

function primitiveDecoder(type: PrimitiveType): Decode {
  if (type.startsWith('decimal'))
    return (stored) => (stored instanceof Uint8Array ? Decimal.fromBytes(stored, 0).unscaled : BigInt(stored as bigint))
  return (stored) => {
    if (typeof stored === 'bigint') return integer(stored)
    if (!(stored instanceof Uint8Array)) return stored as number | boolean
    const bytes = Buffer.from(stored.buffer, stored.byteOffset, stored.length)
    return type === 'string' ? bytes.toString() : bytes
  }
}
