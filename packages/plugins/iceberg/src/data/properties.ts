// The properties of a table that decide how its files are written.

import { ConfigError, type Settings } from '@odradek/connect'
import type { FileOptions } from '@odradek/connectors/shared'
import { findCompress } from '@odradek/connectors/shared'
import type { Parquet } from './parquet.ts'

export interface WriteProperties extends FileOptions {
  readonly fileBytes: number
  /** The length of a column's bounds in manifests: 0 for counts only, undefined for no metrics. */
  boundLength(name: string, position: number): number | undefined
}

const CODEC = 'write.parquet.compression-codec'
const METRICS = 'write.metadata.metrics.'
const BOUND_LENGTH = 16
const PAGE_ROWS = 10_000

export function readProperties(parquet: Parquet, properties: Settings): WriteProperties {
  const number = (name: string, otherwise: number): number => {
    const text = properties[name] ?? String(otherwise)
    if (!/^\d+$/.test(text)) throw invalid(name, text, 'a whole number')
    return Number(text)
  }
  const codec = (properties[CODEC] ?? 'zstd').toUpperCase()
  const compress = findCompress(parquet, codec)
  if (!compress) throw invalid(CODEC, properties[CODEC], 'zstd, snappy, gzip, brotli or uncompressed')
  const columnsMax = number(`${METRICS}max-inferred-column-defaults`, 100)
  return {
    codec,
    compress,
    fileBytes: number('write.target-file-size-bytes', 512 << 20),
    rowGroupBytes: number('write.parquet.row-group-size-bytes', 128 << 20),
    dictionaryBytes: number('write.parquet.dict-size-bytes', 2 << 20),
    pageRows: PAGE_ROWS,
    // Zstandard, the default codec, makes packed bits smaller than runs.
    runBitsMin: Number.POSITIVE_INFINITY,
    boundLength(name, position) {
      const mode = (properties[`${METRICS}column.${name}`] ?? properties[`${METRICS}default`])?.toLowerCase()
      if (mode === 'none' || (mode === undefined && position >= columnsMax)) return undefined
      if (mode === 'counts') return 0
      if (mode === 'full') return Number.POSITIVE_INFINITY
      // Java too takes the default for a mode that it does not know.
      return Number(/^truncate\((\d+)\)$/.exec(mode ?? '')?.[1] ?? BOUND_LENGTH)
    }
  }
}

function invalid(name: string, value: string, wanted: string): Error {
  return new ConfigError(`The table's property ${name} is ${value}, but must be ${wanted}`)
}
