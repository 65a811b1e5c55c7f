// The sizes and the traffic of a broker's replicas, and the space on its disks. They travel in a tagged field of some
// heartbeats while healing or balancing is on, and stay in the controller's memory. Apache Kafka skips the field.
import { partitionKey, readUuid, type Uuid, writeUuid } from '@odradek/base'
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

export interface ReceivedReport {
  readonly atMs: number
  readonly disks: Disk[]
  readonly replicas: Map<string, ReplicaLoad>
}

/** A malformed field counts as a missing one. */
export function decodeLoadReport(request: BrokerHeartbeatRequest, atMs: number): ReceivedReport | undefined {
  const data = request.unknownTaggedFields?.find(({ tag }) => tag === ExtensionTag.LOAD_REPORT)?.data
  if (data === undefined || data.length % ENTRY_BYTES !== 0) return undefined
  const report: ReceivedReport = { atMs, disks: [], replicas: new Map() }
  for (let position = 0; position < data.length; position += ENTRY_BYTES) {
    const id = readUuid(data, position)
    const [partition, bytes, second, third] = [16, 24, 32, 40].map((at) => data.readDoubleBE(position + at))
    if (!Number.isFinite(partition + bytes + second + third) || bytes < 0) continue
    if (partition < 0) report.disks.push({ id, totalBytes: bytes, freeBytes: second })
    else
      report.replicas.set(partitionKey(id, partition), {
        topicId: id,
        partition,
        bytes,
        writeRate: second,
        readRate: third
      })
  }
  return report
}

export const DISK_DECISIONS_MAX = 100

/** A broker's decisions about its own disks, which the controller notes in the metadata log. */
export const encodeDiskDecisions = (decisions: readonly string[]): UnknownTaggedField[] =>
  decisions.length === 0 ? [] : [{ tag: ExtensionTag.DISK_DECISIONS, data: Buffer.from(decisions.join('\n')) }]

export function decodeDiskDecisions({ unknownTaggedFields }: BrokerHeartbeatRequest): string[] {
  const data = unknownTaggedFields?.find(({ tag }) => tag === ExtensionTag.DISK_DECISIONS)?.data
  return data?.toString('utf8', 0, DISK_DECISIONS_MAX * 1000).split('\n', DISK_DECISIONS_MAX) ?? []
}
