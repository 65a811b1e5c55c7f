// Serves the lock requests in a worker's ShareFetch. See docs/internals/queue.md.
import { topicIdPartitionKey } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import { ErrorCode, type LockRequest, LockResult } from '@odradek/protocol'
import { READ, TOPIC } from '../../access/access.ts'
import type { Gate } from '../../access/gate.ts'
import type { ShareSession } from '../../share/share-sessions.ts'
import type { Sharing } from '../../share/sharing.ts'

/** Resolves to one result for each request, and to whether its job is cancelled. */
export async function serveLockRequests(
  { image, sharing }: { readonly image: MetadataImage; readonly sharing: Sharing },
  { groupId, memberId }: ShareSession,
  requests: readonly LockRequest[],
  gate: Gate | undefined
): Promise<{ results: number[]; areCancelled: boolean[] }> {
  const cancelled = new Set<LockRequest>()
  const results = new Map<LockRequest, number>()
  const servePartition = async (own: readonly LockRequest[]): Promise<void> => {
    const topic = image.topicById(own[0].topicId)?.name
    if (topic === undefined || (gate?.codeFor(READ, TOPIC, topic) ?? ErrorCode.NONE) !== ErrorCode.NONE) return

    const opened = sharing.partitions.open(groupId, own[0])
    const served = typeof opened === 'number' ? undefined : await opened.serveLocks(memberId, own)
    for (const [index, request] of own.entries()) results.set(request, served?.[index] ?? LockResult.TRY_AGAIN)

    const offsets = new Set(typeof opened === 'number' ? [] : opened.listCancelled())
    for (const request of own.filter(({ offset }) => offsets.has(offset))) cancelled.add(request)
  }

  await Promise.all(Map.groupBy(requests, topicIdPartitionKey).values().map(servePartition))
  return {
    results: requests.map((request) => results.get(request) ?? LockResult.NOT_HELD),
    areCancelled: requests.map((request) => cancelled.has(request))
  }
}
