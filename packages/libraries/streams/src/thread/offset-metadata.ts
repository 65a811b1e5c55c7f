// The metadata of a committed offset: the partition's stream time, and values that processors need after a restart. It
// is base64-encoded, in the format of the Java library.
import type { OffsetAndMetadata, TopicPartition } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import { isOptional } from '../processor/observed-time.ts'
import { WATERMARK } from '../processor/task.ts'
import { longBytes, readLong } from '../state/bytes.ts'
import { intBytes, sized } from '../state/record-context.ts'
import type { HeldRange } from '../watermarks/time-order.ts'

const FORMAT = 2
const ONLY_TIME = 1
const FIRST_PARTITIONS = '#first-partitions'
const HELD_FIELDS = ['from', 'to', 'time', 'offset'] as const
/** The default of offset.metadata.max.bytes. */
const METADATA_LENGTH_MAX = 4096
/**
 * The guard is an entry whose name is not UTF-8. Older members copy unknown entries into their own commits, and replace
 * each such byte by a character of three bytes. Their metadata then exceeds the brokers' limit, so they commit nothing.
 */
const GUARD_NAME = Buffer.alloc(METADATA_LENGTH_MAX / 4, 0xff)
const DECODED_GUARD_NAME = GUARD_NAME.toString()

export interface OffsetMetadata {
  /** -1: not known. */
  readonly partitionTime: number
  readonly processors: ReadonlyMap<string, number>
  /** The topic's partitions at the application's first start. It is stored like a processor's value. */
  readonly firstPartitions?: number | undefined
  /** The records after the offset that have been read. It is stored in the same way. */
  readonly held?: HeldRange | undefined
  /** Makes an older member fail instead of resuming from this offset (assignment/older-members.ts). */
  readonly isGuarded?: boolean
}

/** Omits the guard, and then the optional entries, if the brokers could reject the result as too long. */
export function encodeOffsetMetadata({
  partitionTime,
  processors: own,
  firstPartitions,
  held,
  isGuarded
}: OffsetMetadata): string {
  const processors = new Map(own)
  if (firstPartitions !== undefined) processors.set(FIRST_PARTITIONS, firstPartitions)
  if (held !== undefined) {
    for (const field of HELD_FIELDS) processors.set(`#held-${field}`, held[field])
  }
  const guarded = isGuarded && encode({ partitionTime, processors: new Map(processors).set(DECODED_GUARD_NAME, 0) })
  if (guarded && guarded.length <= METADATA_LENGTH_MAX) return guarded
  const text = encode({ partitionTime, processors })
  if (text.length <= METADATA_LENGTH_MAX) return text
  return encode({ partitionTime, processors: new Map([...processors].filter(([name]) => !isOptional(name))) })
}

function encode({ partitionTime, processors }: OffsetMetadata): string {
  const nameBytes = (name: string): Buffer => (name === DECODED_GUARD_NAME ? GUARD_NAME : Buffer.from(name))
  const entries = [...processors].flatMap(([name, value]) => [...sized(nameBytes(name)), longBytes(value)])
  const numbers = processors.size === 0 ? [] : [intBytes(processors.size), ...entries]
  return Buffer.concat([Buffer.from([FORMAT]), longBytes(partitionTime), ...numbers]).toString('base64')
}

/** Metadata in another format is ignored. */
export function decodeOffsetMetadata(text: string | undefined): OffsetMetadata {
  const bytes = Buffer.from(text ?? '', 'base64')
  const processors = new Map<string, number>()
  if (bytes.length < 9 || (bytes[0] !== FORMAT && bytes[0] !== ONLY_TIME)) return { partitionTime: -1, processors }
  for (let at = 13; bytes[0] === FORMAT && at + 4 <= bytes.length;) {
    const end = at + 4 + bytes.readInt32BE(at)
    if (end < at + 4 || end + 8 > bytes.length) break
    processors.set(bytes.toString('utf8', at + 4, end), readLong(bytes, end))
    at = end + 8
  }

  const firstPartitions = processors.get(FIRST_PARTITIONS)
  const fields = HELD_FIELDS.map((field) => [field, processors.get(`#held-${field}`)] as const)
  const isHeld = HELD_FIELDS.filter((field) => processors.delete(`#held-${field}`)).length === HELD_FIELDS.length
  const held = isHeld && { held: Object.fromEntries(fields) as Record<keyof HeldRange, number> }
  const guard = processors.delete(DECODED_GUARD_NAME) && { isGuarded: true }
  const decoded = { partitionTime: readLong(bytes, 1), processors, ...held, ...guard }
  return processors.delete(FIRST_PARTITIONS) ? { ...decoded, firstPartitions } : decoded
}

/** Other releases and mirrors keep the metadata while they change the offset, and a held range then no longer applies. */
export function decodeCommit(found: OffsetAndMetadata | undefined): OffsetMetadata {
  const decoded = decodeOffsetMetadata(found?.metadata)
  return decoded.held?.from === found?.offset ? decoded : { ...decoded, held: undefined }
}

/** Keyed by `partitionKey`. */
export type CommittedOffsets = ReadonlyMap<string, OffsetAndMetadata | undefined>

/** The values of one metadata entry in the last commits of a task's partitions. */
export function committedValues(
  inputs: readonly TopicPartition[],
  committed: CommittedOffsets,
  name: string
): number[] {
  return decodeInputs(inputs, committed).flatMap(({ processors }) => processors.get(name) ?? [])
}

/** The watermark of a task at its last commit, or its stream time if its owner has no watermarks. */
export function committedWatermark(inputs: readonly TopicPartition[], committed: CommittedOffsets): number {
  const watermarks = committedValues(inputs, committed, WATERMARK)
  const times = watermarks.length > 0 ? watermarks : decodeInputs(inputs, committed).map((each) => each.partitionTime)
  return Math.max(-1, ...times)
}

function decodeInputs(inputs: readonly TopicPartition[], committed: CommittedOffsets): OffsetMetadata[] {
  return inputs.map(({ topic, partition }) =>
    decodeOffsetMetadata(committed.get(partitionKey(topic, partition))?.metadata)
  )
}

/** The stream time of a task at its last commit: -1 before the first, and Infinity when a tool has set the offsets. */
export function committedTime(inputs: readonly TopicPartition[], committed: CommittedOffsets): number {
  const found = inputs.flatMap(({ topic, partition }) => committed.get(partitionKey(topic, partition)) ?? [])
  if (found.length > 0 && found.every(({ metadata }) => !metadata)) return Number.POSITIVE_INFINITY
  return Math.max(-1, ...found.map(({ metadata }) => decodeOffsetMetadata(metadata).partitionTime))
}
