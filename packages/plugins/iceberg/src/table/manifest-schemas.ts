// The Avro schemas of manifests and manifest lists in format 2. Names and field ids are those of the specification.

import { decimalDigits, fixedLength } from '../data/schema.ts'
import type { PartitionSpec, PrimitiveType } from '../data/types.ts'

const required = (id: number, name: string, type: unknown) => ({ name, type, 'field-id': id })
const optional = (id: number, name: string, type: unknown) => ({ ...required(id, name, ['null', type]), default: null })
const record = (name: string, fields: readonly object[]) => ({ type: 'record', name, fields })
const list = (id: number, items: unknown) => ({ type: 'array', items, 'element-id': id })
const byColumn = (id: number, type: string) => ({
  type: 'array',
  logicalType: 'map',
  items: record(`k${id}_v${id + 1}`, [required(id, 'key', 'int'), required(id + 1, 'value', type)])
})

const FIELD_SUMMARY = record('r508', [
  required(509, 'contains_null', 'boolean'),
  optional(518, 'contains_nan', 'boolean'),
  optional(510, 'lower_bound', 'bytes'),
  optional(511, 'upper_bound', 'bytes')
])

export const MANIFEST_LIST_SCHEMA = record('manifest_file', [
  required(500, 'manifest_path', 'string'),
  required(501, 'manifest_length', 'long'),
  required(502, 'partition_spec_id', 'int'),
  required(517, 'content', 'int'),
  required(515, 'sequence_number', 'long'),
  required(516, 'min_sequence_number', 'long'),
  required(503, 'added_snapshot_id', 'long'),
  required(504, 'added_files_count', 'int'),
  required(505, 'existing_files_count', 'int'),
  required(506, 'deleted_files_count', 'int'),
  required(512, 'added_rows_count', 'long'),
  required(513, 'existing_rows_count', 'long'),
  required(514, 'deleted_rows_count', 'long'),
  optional(507, 'partitions', list(508, FIELD_SUMMARY)),
  optional(519, 'key_metadata', 'bytes')
])

const AVRO_TYPES: Readonly<Record<string, unknown>> = {
  binary: 'bytes',
  date: { type: 'int', logicalType: 'date' },
  time: { type: 'long', logicalType: 'time-micros' },
  timestamp: { type: 'long', logicalType: 'timestamp-micros', 'adjust-to-utc': false },
  timestamptz: { type: 'long', logicalType: 'timestamp-micros', 'adjust-to-utc': true }
}

function avroType(type: PrimitiveType, id: number): unknown {
  const size = fixedLength(type)
  if (size === undefined) return AVRO_TYPES[type] ?? type
  const digits = decimalDigits(type)
  const logical = digits ? { logicalType: 'decimal', ...digits } : type === 'uuid' && { logicalType: type }
  return { type: 'fixed', name: `fixed_${id}`, size, ...logical }
}

export function avroName(name: string): string {
  return name.replace(/\W/g, (sign) => `_x${sign.charCodeAt(0).toString(16).toUpperCase()}`).replace(/^\d/, '_$&')
}

export function manifestSchema(spec: PartitionSpec, types: readonly PrimitiveType[]): object {
  const partition = spec.fields.map(({ 'field-id': id, name }, i) =>
    optional(id, avroName(name), avroType(types[i], id))
  )
  const file = record('r2', [
    required(134, 'content', 'int'),
    required(100, 'file_path', 'string'),
    required(101, 'file_format', 'string'),
    required(102, 'partition', record('r102', partition)),
    required(103, 'record_count', 'long'),
    required(104, 'file_size_in_bytes', 'long'),
    optional(108, 'column_sizes', byColumn(117, 'long')),
    optional(109, 'value_counts', byColumn(119, 'long')),
    optional(110, 'null_value_counts', byColumn(121, 'long')),
    optional(137, 'nan_value_counts', byColumn(138, 'long')),
    optional(125, 'lower_bounds', byColumn(126, 'bytes')),
    optional(128, 'upper_bounds', byColumn(129, 'bytes')),
    optional(131, 'key_metadata', 'bytes'),
    optional(132, 'split_offsets', list(133, 'long')),
    optional(135, 'equality_ids', list(136, 'int')),
    optional(140, 'sort_order_id', 'int'),
    optional(143, 'referenced_data_file', 'string')
  ])
  return record('manifest_entry', [
    required(0, 'status', 'int'),
    optional(1, 'snapshot_id', 'long'),
    optional(3, 'sequence_number', 'long'),
    optional(4, 'file_sequence_number', 'long'),
    required(2, 'data_file', file)
  ])
}
