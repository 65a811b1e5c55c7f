// Serves the BACKLOG tagged field of a ListOffsets request. The report contains records, so it needs Read permission on
// the topic. The effects of commands are for their writer, and need Write instead.
import {
  BACKLOG_LIMIT_MAX,
  BacklogQuery,
  BacklogReport,
  ErrorCode,
  ExtensionTag,
  extensionField,
  type UnknownTaggedField
} from '@odradek/protocol'
import { DESCRIBE, GROUP, READ, TOPIC, WRITE } from '../../access/access.ts'
import { type Authorizing, createGate } from '../../access/gate.ts'
import type { ReadSources } from '../../fetch/read-partitions.ts'
import type { Partition } from '../../replica/partition.ts'
import type { RequestContext } from '../../request/handler.ts'
import type { Queues } from '../queues.ts'

interface BacklogRequest {
  readonly field: Buffer
  readonly context: RequestContext
  /** The number of partitions in the request. They share the response's size limit equally. */
  readonly partitionCount: number
}

/** The size limit for each list of records in one response. A partition may exceed its share by one record. */
const LIST_BYTES_MAX = 16 * 1024 * 1024

export async function reportBacklog(
  broker: ReadSources & Authorizing & { readonly queues: Queues },
  partition: Partition,
  { field, context, partitionCount }: BacklogRequest
): Promise<{ errorCode: number; unknownTaggedFields?: UnknownTaggedField[] }> {
  const query = parseQuery(field)
  if (query === undefined) return { errorCode: ErrorCode.INVALID_REQUEST }

  const gate = createGate(broker, context)
  const topicRefusal = gate?.codeFor(query.commands?.length ? WRITE : READ, TOPIC, partition.topic)
  const groupRefusal = query.groupId === '' ? undefined : gate?.codeFor(DESCRIBE, GROUP, query.groupId)
  const errorCode = topicRefusal || groupRefusal || partition.checkLeader()
  if (errorCode !== ErrorCode.NONE) return { errorCode }

  const betweenSlices = broker.world.scheduler.slices('offset lookups')
  const pause = async (): Promise<void> => {
    await betweenSlices()
    if (context.isAbandoned === true) throw new Error('the client has disconnected')
  }

  const bytesMax = LIST_BYTES_MAX / partitionCount
  const report = await broker.queues.backlogs.describe(partition, { ...query, bytesMax, pause }).catch((error) => {
    if (context.isAbandoned !== true) throw error
    return undefined
  })
  if (report === undefined) return { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE }
  return { errorCode, unknownTaggedFields: [extensionField(ExtensionTag.BACKLOG, BacklogReport.encode(report, 0))] }
}

function parseQuery(field: Buffer): BacklogQuery | undefined {
  try {
    const query = BacklogQuery.decode(field, 0)
    const largest = Math.max(query.limit, query.tickets?.length ?? 0, query.commands?.length ?? 0)
    return query.limit >= 0 && largest <= BACKLOG_LIMIT_MAX ? query : undefined
  } catch {
    return undefined
  }
}
