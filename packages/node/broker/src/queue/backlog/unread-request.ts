// Serves the UNREAD_RECORDS tagged field of a ListOffsets request. The report has only numbers, so the Describe
// permission suffices, which is all that a monitoring account usually has.
import { ErrorCode, type Unread, type UnreadQuery, type UnreadReport } from '@odradek/protocol'
import { DESCRIBE, GROUP } from '../../access/access.ts'
import { type Authorizing, createGate } from '../../access/gate.ts'
import type { Partition } from '../../replica/partition.ts'
import type { RequestContext } from '../../request/handler.ts'
import type { Sharing } from '../../share/sharing.ts'
import type { Queues } from '../queues.ts'

/** A reader that is this far behind, with records this young, is not worth a read of the log. */
const FAR_OFFSETS = 100
const YOUNG_MS = 60_000

export async function reportUnread(
  broker: Authorizing & { readonly sharing: Sharing; readonly queues: Queues },
  partition: Partition,
  { query, context, deadlineMs }: { query: UnreadQuery; context: RequestContext; deadlineMs: number }
): Promise<UnreadReport> {
  const { ages, unread, limiters } = broker.queues
  const { partitions } = broker.sharing

  const measureWait = async (offset: number): Promise<number> => {
    const longestMs = ages.readableMs(partition, offset)
    if (longestMs < YOUNG_MS && partition.log.lastStableOffset - offset > FAR_OFFSETS) return longestMs

    const first = (await unread.findFirst(partition, { offset, deadlineMs })) ?? offset
    return first < 0 ? -1 : ages.readableMs(partition, first)
  }
  const measureIdle = (groupId: string): number | undefined => {
    const refusal = createGate(broker, context)?.codeFor(DESCRIBE, GROUP, groupId) ?? ErrorCode.NONE
    if (refusal !== ErrorCode.NONE) return undefined
    return limiters.isPaused(groupId, partition) ? -1 : partitions.find(groupId, partition)?.idleMs
  }

  const readers: Unread[] = []
  for (const { offset, shareGroupId } of query.readers) {
    readers.push({
      count: query.includeWaits ? undefined : await unread.count(partition, { offset, deadlineMs }),
      waitedMs: query.includeWaits ? await measureWait(offset) : undefined,
      idleMs: shareGroupId === undefined ? undefined : measureIdle(shareGroupId)
    })
  }
  return { ...ages.oldestTransaction(partition), readers }
}
