// A data or delete file that is being written, and its metrics for the manifest.

import { type ClosedFile, ParquetFile } from '@odradek/connectors/shared'
import type { Parquet } from './parquet.ts'
import { lowerBound, upperBound } from './primitives.ts'
import type { WriteProperties } from './properties.ts'
import type { TableLayout } from './table-layout.ts'
import type { FileDescription, WrittenFile } from './types.ts'

export type FileIdentity = Pick<
  FileDescription,
  'content' | 'path' | 'specId' | 'partition' | 'equalityIds' | 'referencedPath'
>
type Metrics = Omit<FileDescription, keyof FileIdentity | 'recordCount' | 'fileSizeBytes' | 'splitOffsets'>

export class OpenFile extends ParquetFile {
  readonly #identity: FileIdentity
  readonly #layout: TableLayout
  readonly #properties: WriteProperties

  constructor(identity: FileIdentity, layout: TableLayout, properties: WriteProperties) {
    super(layout.parquet, properties)
    this.#identity = identity
    this.#layout = layout
    this.#properties = properties
  }

  get isFull(): boolean {
    return this.pageBytes > this.#properties.fileBytes
  }

  finish(parquet: Parquet): WrittenFile {
    const { bytes, rows, groupOffsets, columns } = this.close(parquet)
    const sizes = { recordCount: rows, fileSizeBytes: bytes.length, splitOffsets: groupOffsets }
    return { description: { ...this.#identity, ...sizes, ...this.#metrics(columns) }, bytes }
  }

  #metrics(columns: ClosedFile['columns']): Metrics {
    const metrics = {
      columnSizes: new Map<number, number>(),
      valueCounts: new Map<number, number>(),
      nullValueCounts: new Map<number, number>(),
      nanValueCounts: new Map<number, number>(),
      lowerBounds: new Map<number, Buffer>(),
      upperBounds: new Map<number, Buffer>()
    }

    for (const [position, { id, name, type }] of this.#layout.columns.entries()) {
      const length = this.#properties.boundLength(name, position)
      if (length === undefined) continue
      const { nesting, isFloat } = this.#layout.parquet.columns[position]
      const { compressedBytes, values, nulls, nans, least, greatest } = columns[position]
      metrics.columnSizes.set(id, compressedBytes)

      // No reader filters by the contents of lists and maps.
      if (nesting.repetition > 0) continue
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
