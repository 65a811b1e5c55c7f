// The sizes and the traffic of a broker's replicas, and the space on its disks. They travel in a tagged field of some
// heartbeats while healing or balancing is on, and stay in the controller's memory. Apache Kafka skips the field.
import { readUuid, type Uuid, writeUuid } from '@odradek/base'
import type { Disk } from '@odradek/placement'
import { type BrokerHeartbeatRequest, ExtensionTag, type UnknownTaggedField } from '@odradek/protocol'

export interface ReplicaLoad {
  readonly topicId: Uuid
  readonly partition: number
  readonly bytes: number
  /** Bytes a second; -1 unless the replica has led for a whole interval. */
  readonly writeRate: number
  readonly readRate: number
}

export interface LoadReport {
  readonly disks: readonly Disk[]
  readonly replicas: readonly ReplicaLoad[]
}

export const REPORT_INTERVAL_MS = 10_000
/** A deleted log stays on disk for a minute, and reporting the freed space takes another interval. */
export const SHEDDING_MS = 90_000
/** Balancing does not move a partition again for this long, so that it does not chase transient load. */
export const REST_MS = 1_800_000

/** Each entry is an id and four doubles. A disk's entry has -1 as its partition. */
const ENTRY_BYTES = 16 + 4 * 8

export function encodeLoadReport({ disks, replicas }: LoadReport): UnknownTaggedField {
  const data = Buffer.alloc((disks.length + replicas.length) * ENTRY_BYTES)
  let position = 0
  const write = (id: Uuid, ...values: number[]): void => {
    writeUuid(data, position, id)
    position += 16
    for (const value of values) position = data.writeDoubleBE(value, position)
  }
  for (const { id, totalBytes, freeBytes } of disks) write(id, -1, totalBytes, freeBytes, 0)
  for (const one of replicas) write(one.topicId, one.partition, one.bytes, one.writeRate, one.readRate)
  return { tag: ExtensionTag.LOAD_REPORT, data }
}

export type MeasuredLoad = Pick<ReplicaLoad, 'bytes' | 'writeRate' | 'readRate'>

/**
 * Keeps the entries of replicas encoded, with a hash table of their positions. Objects for all replicas of a large
 * cluster, replaced at every report, would take hundreds of megabytes and keep the garbage collector busy.
 */
export class ReceivedReport {
  readonly atMs: number
  readonly disks: Disk[] = []
  readonly #data: Buffer
  /** Open addressing, at most half full. A free slot is -1. */
  readonly #positions: Int32Array

  constructor(data: Buffer, atMs: number) {
    this.atMs = atMs
    this.#data = data
    this.#positions = new Int32Array((2 * data.length) / ENTRY_BYTES + 1).fill(-1)
    for (let position = 0; position < data.length; position += ENTRY_BYTES) {
      const partition = data.readDoubleBE(position + 16)
      const { bytes, writeRate, readRate } = this.#load(position)
      if (!Number.isFinite(partition + bytes + writeRate + readRate) || bytes < 0) continue
      if (partition < 0) this.disks.push({ id: readUuid(data, position), totalBytes: bytes, freeBytes: writeRate })
      else this.#positions[this.#findSlot(data.subarray(position, position + 16), partition)] = position
    }
  }

  /** `topicId` has the 16 bytes of the id. */
  replica(topicId: Buffer, partition: number): MeasuredLoad | undefined {
    const position = this.#positions[this.#findSlot(topicId, partition)]
    return position < 0 ? undefined : this.#load(position)
  }

  /** The slot of the replica, or the free slot where it belongs. */
  #findSlot(topicId: Buffer, partition: number): number {
    const data = this.#data
    const positions = this.#positions
    let hash = partition
    for (let at = 0; at < 16; at += 4) hash = Math.imul(hash ^ (hash >>> 15) ^ topicId.readInt32BE(at), 0x9e3779b1)
    for (let slot = (hash >>> 1) % positions.length; ; slot = (slot + 1) % positions.length) {
      const position = positions[slot]
      if (position < 0) return slot
      let isSame = data.readDoubleBE(position + 16) === partition
      for (let at = 0; at < 16 && isSame; at += 4) isSame = data.readInt32BE(position + at) === topicId.readInt32BE(at)
      if (isSame) return slot
    }
  }

  #load(position: number): MeasuredLoad {
    const data = this.#data
    return {
      bytes: data.readDoubleBE(position + 24),
      writeRate: data.readDoubleBE(position + 32),
      readRate: data.readDoubleBE(position + 40)
    }
  }
}

/** A malformed field counts as a missing one. */
export function decodeLoadReport(request: BrokerHeartbeatRequest, atMs: number): ReceivedReport | undefined {
  const data = request.unknownTaggedFields?.find(({ tag }) => tag === ExtensionTag.LOAD_REPORT)?.data
  if (data === undefined || data.length % ENTRY_BYTES !== 0) return undefined
  // Copies the bytes, because the request's buffer may be reused.
  return new ReceivedReport(Buffer.from(data), atMs)
}

export const DISK_DECISIONS_MAX = 100

/** A broker's decisions about its own disks, which the controller notes in the metadata log. */
export const encodeDiskDecisions = (decisions: readonly string[]): UnknownTaggedField[] =>
  decisions.length === 0 ? [] : [{ tag: ExtensionTag.DISK_DECISIONS, data: Buffer.from(decisions.join('\n')) }]

export function decodeDiskDecisions({ unknownTaggedFields }: BrokerHeartbeatRequest): string[] {
  const data = unknownTaggedFields?.find(({ tag }) => tag === ExtensionTag.DISK_DECISIONS)?.data
  return data?.toString('utf8', 0, DISK_DECISIONS_MAX * 1000).split('\n', DISK_DECISIONS_MAX) ?? []
}
