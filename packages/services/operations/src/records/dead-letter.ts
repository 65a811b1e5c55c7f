// Parses dead letters: records whose headers identify the partition where they failed. The browser also uses this file.
import type { Content, RecordView } from './contents.ts'

export interface DeadLetter {
  readonly topic: string
  /** Undefined if the headers do not include it. */
  readonly partition: number | undefined
  readonly reason: string | undefined
  /** The group that failed the record. Only the dead letters of Odradek's consumer have it. */
  readonly groupId?: string
  /** The record without the failure headers. */
  readonly record: RecordView
  /**
   * The offset of the original record. Set for a share group's dead letters, which by default omit the original key,
   * value and headers.
   */
  readonly originalOffset?: number | undefined
}

const SHARE_GROUPS = '__dlq.errors.'
/** The headers of Odradek's consumer, Kafka Connect, Kafka Streams, share groups and Spring for Apache Kafka. */
const conventions = [
  { prefix: 'dlq.', topic: 'original.topic', partition: 'original.partition', reason: 'error.message' },
  { prefix: '__connect.errors.', topic: 'topic', partition: 'partition', reason: 'exception.message' },
  { prefix: '__streams.errors.', topic: 'topic', partition: 'partition', reason: 'message' },
  { prefix: SHARE_GROUPS, topic: 'topic', partition: 'partition', reason: 'message' },
  { prefix: 'kafka_dlt-', topic: 'original-topic', partition: 'original-partition', reason: 'exception-message' }
]

export function readDeadLetter(record: RecordView): DeadLetter | undefined {
  for (const { prefix, ...names } of conventions) {
    const header = (name: string) => record.headers.findLast(({ key }) => key === prefix + name)?.value
    const topic = header(names.topic)?.text
    if (!topic) continue

    // The report that follows an oversized dead letter also contains nothing of the original record.
    const isReportOnly = header('report.only') !== undefined
    const offsetName = isReportOnly ? 'original.offset' : 'offset'
    const groupId = prefix === 'dlq.' ? header('group.id')?.text : undefined
    return {
      ...(groupId && { groupId }),
      topic,
      partition: parsePartition(header(names.partition)),
      reason: header(names.reason)?.text,
      record: { ...record, headers: record.headers.filter(({ key }) => !key.startsWith(prefix)) },
      originalOffset: prefix === SHARE_GROUPS || isReportOnly ? Number(header(offsetName)?.text) : undefined
    }
  }
  return undefined
}

/** Spring writes the partition as an int32, and the others write decimal digits. */
function parsePartition(content: Content | null | undefined): number | undefined {
  if (content?.base64 !== undefined && content.size === 4)
    return [...atob(content.base64)].reduce((sum, byte) => 256 * sum + byte.charCodeAt(0), 0)
  return /^\d{1,9}$/.test(content?.text ?? '') ? Number(content?.text) : undefined
}
