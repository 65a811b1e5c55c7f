// Reads the manifests and manifest lists of any writer, and writes ours. Fields have the names of the specification.

import { compare } from '@odradek/connectors/shared'
import { partitionTypes } from '../data/partitions.ts'
import { toBound, toFixed } from '../data/primitives.ts'
import { decimalDigits, findColumn } from '../data/schema.ts'
import { FileContent, type FileDescription, type PartitionTuple, type PrimitiveType } from '../data/types.ts'
import { readAvroFile, writeAvroFile } from './avro-file.ts'
import { MANIFEST_LIST_SCHEMA, manifestSchema } from './manifest-schemas.ts'
import { currentSchema, findSpec, formatJson, type Snapshot, type SnapshotId, type TableMetadata } from './metadata.ts'
import type { Table } from './table.ts'

export const Status = { EXISTING: 0, ADDED: 1, DELETED: 2 } as const

/** Avro's reader gives records, and its writer also takes pairs. */
export type ByColumn<T> = readonly ({ readonly key: number; readonly value: T } | readonly [number, T])[] | null

/** Other fields pass through unread. */
export interface TableFile {
  readonly specId: number
  readonly content: FileContent
  readonly file_path: string
  readonly file_format: string
  readonly partition: PartitionTuple
  readonly record_count: number
  readonly file_size_in_bytes: number
  readonly equality_ids?: readonly number[] | null | undefined
  readonly referenced_data_file?: string | null | undefined
  readonly null_value_counts?: ByColumn<number>
  readonly lower_bounds?: ByColumn<Buffer>
  readonly upper_bounds?: ByColumn<Buffer>
}

export interface Entry {
  readonly status: number
  readonly snapshot_id: SnapshotId
  /** An equality delete applies to the data files with a lower number. */
  readonly sequence_number: number
  readonly file_sequence_number: number
  readonly data_file: TableFile
}

const COUNTS = 6
type Counts = Readonly<Record<`${'added' | 'existing' | 'deleted'}_${'files' | 'rows'}_count`, number>>

export interface Manifest extends Counts {
  readonly manifest_path: string
  readonly manifest_length: number
  readonly partition_spec_id: number
  /** 0 for data files, 1 for delete files. */
  readonly content: number
  readonly sequence_number: number
  readonly min_sequence_number: number
  readonly added_snapshot_id: SnapshotId
  readonly partitions: readonly object[] | null
}

export const isData = ({ content }: { content: number }): boolean => content === FileContent.DATA
export const countRows = (files: readonly TableFile[]): number =>
  files.reduce((sum, file) => sum + file.record_count, 0)

export function toTableFile(file: FileDescription): TableFile {
  const pairs = <T>(map: ReadonlyMap<number, T>) => [...map]
  const statistics = {
    column_sizes: pairs(file.columnSizes),
    value_counts: pairs(file.valueCounts),
    null_value_counts: pairs(file.nullValueCounts),
    nan_value_counts: pairs(file.nanValueCounts),
    lower_bounds: pairs(file.lowerBounds),
    upper_bounds: pairs(file.upperBounds),
    split_offsets: file.splitOffsets
  }
  return {
    ...statistics,
    specId: file.specId,
    content: file.content,
    file_path: file.path,
    file_format: 'PARQUET',
    partition: file.partition,
    record_count: file.recordCount,
    file_size_in_bytes: file.fileSizeBytes,
    equality_ids: file.equalityIds,
    referenced_data_file: file.referencedPath
  }
}

/** The column of an earlier spec may have been dropped since. */
function describeSpec(metadata: TableMetadata, specId: number) {
  const spec = findSpec(metadata, specId)
  const schemas = [currentSchema(metadata), ...metadata.schemas.toReversed()]
  const schema =
    schemas.find((each) => spec.fields.every((field) => findColumn(each, field['source-id']))) ?? schemas[0]
  return { spec, schema, types: partitionTypes(schema, spec) }
}

/** For files as Avro has them: the partition is a record, and its decimals are bytes. */
export function createFileDecoder(metadata: TableMetadata, specId: number): (file: TableFile) => TableFile {
  const { types } = describeSpec(metadata, specId)
  return (file) => ({
    ...file,
    specId,
    content: file.content ?? FileContent.DATA,
    partition: Object.values(file.partition ?? {}).map((value, i) =>
      Buffer.isBuffer(value) && decimalDigits(types[i])
        ? BigInt.asIntN(value.length * 8, BigInt(`0x${value.toString('hex')}`))
        : value
    )
  })
}

export async function readManifestList(table: Table, snapshot: Snapshot | undefined): Promise<Manifest[]> {
  if (snapshot === undefined) return []
  const manifests = await readAvroFile<object>(await table.files.read(snapshot['manifest-list']), table)
  // Lists from before an upgrade to format 2 lack three fields, and earlier writers have other names for the counts.
  return manifests.map((manifest) => {
    const fields = Object.entries(manifest).map(([name, value]) => [name.replace('_data_files_', '_files_'), value])
    if (fields.filter(([name, value]) => name.endsWith('_count') && value !== null).length < COUNTS)
      throw new Error(`${table.name} has manifests of format 1 without counts: run Iceberg's rewrite_manifests`)
    return { content: 0, sequence_number: 0, min_sequence_number: 0, ...Object.fromEntries(fields) }
  })
}

/** The files that belong to the snapshots with this manifest. */
export async function readManifest(table: Table, manifest: Manifest): Promise<Entry[]> {
  const decode = createFileDecoder(table.metadata, manifest.partition_spec_id)
  const entries = await readAvroFile<Entry>(await table.files.read(manifest.manifest_path), table)
  return entries
    .filter(({ status }) => status !== Status.DELETED)
    .map((entry) => ({
      status: Status.EXISTING,
      snapshot_id: entry.snapshot_id ?? manifest.added_snapshot_id,
      sequence_number: entry.sequence_number ?? manifest.sequence_number,
      file_sequence_number: entry.file_sequence_number ?? manifest.sequence_number,
      data_file: decode(entry.data_file)
    }))
}

export type LiveFile = TableFile & { readonly sequence: number }

/** With their statistics, in the order of the manifests, which is roughly newest first. */
export async function* readFiles(
  table: Table,
  snapshot: Snapshot | undefined,
  only?: 'data' | 'deletes'
): AsyncGenerator<LiveFile> {
  for (const manifest of await readManifestList(table, snapshot)) {
    if (only !== undefined && isData(manifest) !== (only === 'data')) continue
    for (const entry of await readManifest(table, manifest))
      yield { ...entry.data_file, sequence: entry.sequence_number }
  }
}

/** The statistics of all files of a large table would not fit into memory. */
export function withoutStatistics(file: TableFile): TableFile {
  const { specId, content, file_path, file_format, partition, record_count, file_size_in_bytes } = file
  const { equality_ids, referenced_data_file } = file
  const scope = { specId, partition, equality_ids, referenced_data_file }
  return { ...scope, content, file_path, file_format, record_count, file_size_in_bytes }
}

/** Oldest first, and without statistics. */
export async function listFiles(table: Table, snapshot: Snapshot | undefined): Promise<LiveFile[]> {
  const files: LiveFile[] = []
  for await (const file of readFiles(table, snapshot))
    files.push({ ...withoutStatistics(file), sequence: file.sequence })
  return files.sort((a, b) => a.sequence - b.sequence)
}

/** The entries have one spec, and are all data files or all delete files. */
export async function writeManifest(
  table: Table,
  entries: readonly Entry[],
  { path, id, sequence }: { path: string; id: SnapshotId; sequence: number }
): Promise<Manifest> {
  const first = entries[0].data_file
  const { spec, schema, types } = describeSpec(table.metadata, first.specId)
  const header = {
    schema: formatJson(schema),
    'schema-id': String(schema['schema-id']),
    'partition-spec': formatJson(spec.fields),
    'partition-spec-id': String(first.specId),
    'format-version': '2',
    content: isData(first) ? 'data' : 'deletes'
  }
  const records = entries.map(({ data_file: file, ...entry }) => {
    const partition = file.partition.map((value, i) =>
      value !== null && decimalDigits(types[i]) ? toFixed(types[i], value) : value
    )
    return { ...entry, data_file: { ...file, partition } }
  })
  const bytes = await writeAvroFile({ schema: manifestSchema(spec, types), header, records }, table)
  await table.files.write(path, bytes)
  const [existing, added, deleted] = Object.values(Status).map((status) =>
    entries.filter((entry) => entry.status === status).map((entry) => entry.data_file)
  )
  const live = entries.filter(({ status }) => status !== Status.DELETED)
  return {
    manifest_path: path,
    manifest_length: bytes.length,
    partition_spec_id: first.specId,
    content: isData(first) ? 0 : 1,
    sequence_number: sequence,
    min_sequence_number: live.reduce((lowest, entry) => Math.min(lowest, entry.sequence_number), sequence),
    added_snapshot_id: id,
    added_files_count: added.length,
    existing_files_count: existing.length,
    deleted_files_count: deleted.length,
    added_rows_count: countRows(added),
    existing_rows_count: countRows(existing),
    deleted_rows_count: countRows(deleted),
    partitions: types.map((type, i) =>
      summarize(
        type,
        entries.map((entry) => entry.data_file.partition[i])
      )
    )
  }
}

function summarize(type: PrimitiveType, values: PartitionTuple): object {
  const sorted = values.flatMap((value) => (value === null || Number.isNaN(value) ? [] : [value])).sort(compare)
  return {
    contains_null: values.includes(null),
    contains_nan: values.includes(Number.NaN),
    lower_bound: sorted.length === 0 ? null : toBound(type, sorted[0]),
    upper_bound: sorted.length === 0 ? null : toBound(type, sorted[sorted.length - 1])
  }
}

export async function writeManifestList(table: Table, snapshot: Snapshot, records: readonly Manifest[]): Promise<void> {
  const header = {
    'snapshot-id': String(snapshot['snapshot-id']),
    'parent-snapshot-id': String(snapshot['parent-snapshot-id'] ?? null),
    'sequence-number': String(snapshot['sequence-number']),
    'format-version': '2'
  }
  const bytes = await writeAvroFile({ schema: MANIFEST_LIST_SCHEMA, header, records }, table)
  await table.files.write(snapshot['manifest-list'], bytes)
}
