// The records of MirrorMaker's internal topics, in Java's format: consecutive fields, which some records prefix with a
// version.
import { FieldReader, FieldWriter } from '@odradek/base'

export interface OffsetSync {
  readonly topic: string
  readonly partition: number
  /**
   * The offset of a record in the source cluster. `downstreamOffset` is the offset of its copy in the target cluster.
   */
  readonly upstreamOffset: number
  readonly downstreamOffset: number
}

export interface Checkpoint extends OffsetSync {
  readonly group: string
  readonly metadata: string
}

export interface Heartbeat {
  readonly source: string
  readonly target: string
  readonly timestamp: number
}

export interface KeyAndValue {
  readonly key: Buffer
  readonly value: Buffer
}

const VERSION = 0

export function formatOffsetSync({ topic, partition, upstreamOffset, downstreamOffset }: OffsetSync): KeyAndValue {
  return {
    key: new FieldWriter().text(topic).int32(partition).end(),
    value: new FieldWriter().int64(upstreamOffset).int64(downstreamOffset).end()
  }
}

export function formatCheckpoint({
  group,
  topic,
  partition,
  upstreamOffset,
  downstreamOffset,
  metadata
}: Checkpoint): KeyAndValue {
  return {
    key: new FieldWriter().text(group).text(topic).int32(partition).end(),
    value: new FieldWriter().int16(VERSION).int64(upstreamOffset).int64(downstreamOffset).text(metadata).end()
  }
}

export function formatHeartbeat({ source, target, timestamp }: Heartbeat): KeyAndValue {
  return {
    key: new FieldWriter().text(source).text(target).end(),
    value: new FieldWriter().int16(VERSION).int64(timestamp).end()
  }
}

export function parseOffsetSync({ key, value }: KeyAndValue): OffsetSync {
  const keys = new FieldReader(key)
  const values = new FieldReader(value)
  return {
    topic: keys.text(),
    partition: keys.int32(),
    upstreamOffset: values.int64(),
    downstreamOffset: values.int64()
  }
}

export function parseCheckpoint({ key, value }: KeyAndValue): Checkpoint {
  const keys = new FieldReader(key)
  const values = readVersioned(value)
  return {
    group: keys.text(),
    topic: keys.text(),
    partition: keys.int32(),
    upstreamOffset: values.int64(),
    downstreamOffset: values.int64(),
    metadata: values.text()
  }
}

export function parseHeartbeat({ key, value }: KeyAndValue): Heartbeat {
  const keys = new FieldReader(key)
  const values = readVersioned(value)
  return { source: keys.text(), target: keys.text(), timestamp: values.int64() }
}

/** Throws a RangeError for another version, like the reader for a truncated record. */
function readVersioned(value: Buffer): FieldReader {
  const values = new FieldReader(value)
  const version = values.int16()
  if (version !== VERSION) throw new RangeError(`The record has version ${version}, but only ${VERSION} is supported`)
  return values
}
