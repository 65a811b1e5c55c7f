// The tagged fields that Odradek adds to Kafka's messages. Each is optional: Apache Kafka skips a tag that it does not
// know, and never sends one. docs/reference/extensions.md lists them, together with the additions that are no tags.
import type { UnknownTaggedField } from './codec.ts'

/** Apache Kafka numbers its tags from 0. A number is never used again: another layout of a field needs another tag. */
export const ExtensionTag = {
  /** BrokerHeartbeat request: the ends of the broker's logs, for partitions without a leader. */
  LOG_ENDS: 20_292,
  /** BrokerRegistration request: the log directories that the broker has used before. */
  USED_DIRECTORIES: 20_293,
  /** NoOpRecord: the reason for a decision of the controller. */
  CONTROLLER_NOTE: 20_300,
  /** ApiVersions request to a controller: the address at which the end of the broker's process can be noticed. */
  BROKER_PROCESS: 20_301,
  /** BrokerHeartbeat request: the sizes and the traffic of replicas, and the space on disks. */
  LOAD_REPORT: 20_302,
  /** BrokerHeartbeat request: what the broker has decided about its own disks. */
  DISK_DECISIONS: 20_303,
  /**
   * ShareGroupHeartbeat and ShareFetch requests: the member runs jobs. A ShareFetch response repeats it. On a batch of
   * renewals: their delivery is stored, so that it counts under the next leader too.
   */
  SHARE_WORKER: 20_310,
  /**
   * An acknowledgement batch, empty: no handler has seen the records that it releases, so their delivery does not
   * count. On the request that closes a share session it says so of all records that the member still holds.
   */
  SHARE_UNSEEN: 20_311,
  /** A partition of a ListOffsets request and response: its delayed records, and those unfinished by a share group. */
  BACKLOG: 20_312,
  /** DescribeConfigs request, empty. The response has the node's time in ms since 1970, as an int64. */
  CLOCK: 20_313,
  /** A topic of a DeleteRecords request: its id as text. Nothing is deleted from another topic of that name. */
  TOPIC_ID: 20_314,
  /** DescribeConfigs request, empty: a joined node reads a broker's settings, for which ClusterAction is enough. */
  SETTINGS_FOR_NODE: 20_320,
  /** Requests and responses between members of the quorum, a uint16: the generation of a recovered quorum. */
  QUORUM_GENERATION: 20_330
} as const

export type ExtensionTag = (typeof ExtensionTag)[keyof typeof ExtensionTag]

interface Extensible {
  readonly unknownTaggedFields?: readonly UnknownTaggedField[] | undefined
}

const EMPTY = Buffer.alloc(0)

/** An entry for the `unknownTaggedFields` of a message. */
export function extensionField(tag: ExtensionTag, data: Buffer = EMPTY): UnknownTaggedField {
  return { tag, data }
}

/** The bytes of the field, or undefined if the message does not have it. */
export function readExtension(message: Extensible, tag: ExtensionTag): Buffer | undefined {
  return message.unknownTaggedFields?.find((field) => field.tag === tag)?.data
}

export interface ShareWorker {
  /** When the worker began to run, in ms since 1970. A new group that begins at `latest` gets the records since then. */
  readonly startMs: number | undefined
}

/** SHARE_WORKER with the worker's start as an int64. The field may also be empty. */
export function shareWorkerField(startMs: number): UnknownTaggedField {
  return timeField(ExtensionTag.SHARE_WORKER, startMs)
}

export function timeField(tag: ExtensionTag, ms: number): UnknownTaggedField {
  const data = Buffer.alloc(8)
  data.writeBigInt64BE(BigInt(Math.floor(ms)))
  return extensionField(tag, data)
}

export function readShareWorker(request: Extensible): ShareWorker | undefined {
  const data = readExtension(request, ExtensionTag.SHARE_WORKER)
  if (data === undefined) return undefined
  return { startMs: data.length === 8 ? Number(data.readBigInt64BE()) : undefined }
}

export function hasExtension(message: Extensible, tag: ExtensionTag): boolean {
  return readExtension(message, tag) !== undefined
}

/**
 * Each recovery of a quorum moves the metadata log to a higher multiple of this offset. So the epoch of the features in
 * a response to ApiVersions, which is that offset, tells a broker's generation.
 */
export const IDS_PER_GENERATION = 1e12
