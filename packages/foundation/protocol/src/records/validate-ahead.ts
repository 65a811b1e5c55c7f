// Validates a client's batch before its append, so that another thread can do the work of gzip and zstd. Only valid and
// ordinary batches get a result. All others are left to `validateAndAssign` at their append, so that errors have one
// source.
import { readSoleMember } from '../compression/gzip.ts'
import { COMPRESSION_LEVELS } from '../compression/index.ts'
import { isSoleFrame } from '../compression/zstd.ts'
import { ErrorCode } from '../errors.ts'
import {
  BatchLayout,
  RecordBatch,
  setBaseOffset,
  setCompression,
  setMaxTimestamp,
  setPartitionLeaderEpoch
} from './record-batch.ts'
import type { CompressionType } from './types.ts'
import { COMPRESSION_TYPES, NO_TIMESTAMP } from './types.ts'
import { validateAndAssign } from './validate.ts'
import {
  type AssignOptions,
  decompressedBytesMax,
  type RecordsConfig,
  type ValidatedRecords
} from './validate-types.ts'

/** The codecs of another thread, as `CodecThread` of the world has them. */
interface Codecs {
  decompress(format: 'deflate' | 'zstd', input: Buffer, outputBytesMax: number): Promise<Buffer | undefined>
  compress(format: 'gzip' | 'zstd', input: Buffer, level: number): Promise<Buffer>
}

/** Rough µs for each KB of input. Only their size compared with WORK_US_MIN matters. */
const DECOMPRESS_US = { gzip: 8, zstd: 5 }
const COMPRESS_US = { gzip: 20, zstd: 3 }
const USUAL_COMPRESSION_RATIO = 3
/** The trip to a thread and back costs about 100 µs of CPU time, which made batches of 100 KB slower. */
const WORK_US_MIN = 500
/** No batch below this size reaches WORK_US_MIN. */
const BATCH_BYTES_MIN = 4096
/** A larger output is checked in a window instead. */
const OUTPUT_BYTES_MAX = 8 * 1024 * 1024

const isNative = (type: CompressionType | 'producer'): type is 'gzip' | 'zstd' => type === 'gzip' || type === 'zstd'

/** True when `records` are one batch of magic 2 with enough work for another thread. */
export function isWorthValidatingAhead(records: Buffer, config: RecordsConfig): boolean {
  if (records.length < BATCH_BYTES_MIN || records.length > config.maxMessageBytes || records[BatchLayout.magic] !== 2)
    return false
  const { compressionId, sizeInBytes } = new RecordBatch(records, 0)
  const source: CompressionType | undefined = COMPRESSION_TYPES[compressionId]
  if (source === undefined || sizeInBytes !== records.length) return false
  const target = config.compressionType
  const decompressUs = isNative(source) ? DECOMPRESS_US[source] : 0
  const compressUs =
    isNative(target) && target !== source ? COMPRESS_US[target] * (source === 'none' ? 1 : USUAL_COMPRESSION_RATIO) : 0
  return ((decompressUs + compressUs) * records.length) / 1000 >= WORK_US_MIN
}

/** Takes records for which {@link isWorthValidatingAhead} is true. The result needs {@link placeValidated}. */
export async function validateAhead(
  records: Buffer,
  options: Pick<AssignOptions, 'config' | 'now' | 'topicPartition'>,
  codecs: Codecs
): Promise<ValidatedRecords | undefined> {
  const { config, now, topicPartition } = options
  const source = new RecordBatch(records, 0).compression
  const outputBytesMax = Math.min(OUTPUT_BYTES_MAX, decompressedBytesMax(config))
  const body = records.subarray(BatchLayout.records)
  const decompressed = isNative(source) ? await decompressOn(codecs, source, body, outputBytesMax) : undefined
  if (isNative(source) && decompressed === undefined) return undefined
  const target = config.compressionType
  const leavesPlain = isNative(target) && target !== source
  const place = { firstOffset: 0, partitionLeaderEpoch: 0 }
  const validated = validateAndAssign({
    records,
    config,
    now,
    topicPartition,
    origin: 'client',
    ...place,
    decompressed,
    leavesPlain
  })
  if (validated.errorCode !== ErrorCode.NONE) return undefined
  if (!leavesPlain) return validated
  const level = config.compressionLevel ?? COMPRESSION_LEVELS[target].default
  const compressed = await codecs.compress(target, validated.records.subarray(BatchLayout.records), level)
  const batch = Buffer.concat([validated.records.subarray(0, BatchLayout.records), compressed])
  if (batch.length > config.maxMessageBytes) return undefined
  setCompression(batch, target)
  return { ...validated, records: batch, batches: [new RecordBatch(batch, 0)] }
}

async function decompressOn(
  codecs: Codecs,
  type: 'gzip' | 'zstd',
  body: Buffer,
  outputBytesMax: number
): Promise<Buffer | undefined> {
  if (type === 'zstd') return isSoleFrame(body) ? await codecs.decompress('zstd', body, outputBytesMax) : undefined
  const member = readSoleMember(body)
  const output = member && (await codecs.decompress('deflate', member.deflated, outputBytesMax))
  return output !== undefined && member?.matches(output) === true ? output : undefined
}

/** Gives a batch from {@link validateAhead} its offsets, its epoch and the time of its append. */
export function assignValidated(
  validated: ValidatedRecords,
  { firstOffset, partitionLeaderEpoch, now }: Pick<AssignOptions, 'firstOffset' | 'partitionLeaderEpoch' | 'now'>
): ValidatedRecords {
  const { records, lastOffset, offsetOfMaxTimestamp } = validated
  const isLogAppendTime = validated.logAppendTimeMs !== NO_TIMESTAMP
  setBaseOffset(records, 0, firstOffset)
  setPartitionLeaderEpoch(records, 0, partitionLeaderEpoch)
  if (isLogAppendTime) setMaxTimestamp(records, 0, 'LogAppendTime', now)
  return {
    ...validated,
    batches: [new RecordBatch(records, 0)],
    firstOffset,
    lastOffset: firstOffset + lastOffset,
    maxTimestampMs: isLogAppendTime ? now : validated.maxTimestampMs,
    offsetOfMaxTimestamp: offsetOfMaxTimestamp < 0 ? -1 : firstOffset + offsetOfMaxTimestamp,
    logAppendTimeMs: isLogAppendTime ? now : NO_TIMESTAMP
  }
}
