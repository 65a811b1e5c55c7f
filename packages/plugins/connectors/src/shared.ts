// What the packages `connect-postgres` and `iceberg` share with the connectors here.

export type { AvroOptions } from './converters/avro-from-connect.ts'
export { ConnectSchemaBuilder } from './converters/avro-to-connect.ts'
export { UNION as AVRO_UNION } from './converters/avro-types.ts'
export { JSON_TEXT, ONE_OF } from './converters/format.ts'
export { isUnsigned, TAG, UNION as ONEOF } from './converters/protobuf-schema.ts'
export { decimalText } from './decimal-text.ts'
export { AVRO_MAGIC, AVRO_MARKER_BYTES, type AvroBlock, writeAvroContainer } from './formats/avro-container.ts'
export { type ClosedFile, type FileOptions, ParquetFile } from './formats/parquet/file.ts'
export { Layout, type ParquetField } from './formats/parquet/layout.ts'
export { findCompress, loadWriterLibrary, type WriterLibrary } from './formats/parquet/library.ts'
export {
  annotated,
  BOOLEAN,
  BYTE_ARRAY,
  compare,
  DOUBLE,
  decimalWidth,
  FLOAT,
  fixed,
  fixedDecimal,
  INT32,
  INT64,
  ownCopy,
  type Plain
} from './formats/parquet/plain.ts'
export {
  basicAuthorization,
  checkHeaderValue,
  checkHttpUrl,
  exchange,
  type Request,
  StatusError
} from './http-client.ts'
export { checkInstalled, importOptional, PARQUET_READER, PARQUET_WRITER, PG } from './optional-package.ts'
export { formatUuid, PLACEHOLDER, placeholderTest, placeholderUuid, SUPERSEDED_HEADER } from './placeholder.ts'
export {
  DEBEZIUM_INFINITE_DATES,
  floorDivide,
  formatDays,
  formatTimestampUs,
  formatTimeUs,
  fromIso,
  INFINITE_DATES,
  INFINITE_MICROSECONDS,
  INFINITE_TIMESTAMPS,
  parseDays,
  parseTimestampUs,
  parseTimeUs,
  toIso,
  withoutZeros
} from './postgres-times.ts'
export { Retries, retryDefinitions } from './retries.ts'
export { formatTags, unlessTemporary } from './s3/bucket.ts'
export { Credentials, checkProviderClass } from './s3/credentials.ts'
export { defineSink, refuse, type SinkClass } from './sink-class.ts'
export { checkTextKey } from './text-keys.ts'

// A format is loaded with its first record.
export const importAvro = (): Promise<typeof import('./converters/avro.ts')> => import('./converters/avro.ts')
export const importJsonSchema = (): Promise<typeof import('./converters/json-schema.ts')> =>
  import('./converters/json-schema.ts')
export const importProtobuf = (): Promise<typeof import('./converters/protobuf.ts')> =>
  import('./converters/protobuf.ts')
