// Adds to an OffsetFetch response when each offset expires, for a client that asks (ExtensionTag.OFFSET_EXPIRY).
import { ExtensionTag, hasExtension, offsetExpiryField } from '@odradek/protocol'
import type { GroupState } from '../group/group-state.ts'
import type { OffsetFetchRequestGroup, OffsetFetchResponseGroup } from '../types.ts'
import { OffsetRetention } from './retention.ts'

export function withExpiryTimes(
  state: GroupState,
  request: OffsetFetchRequestGroup,
  response: OffsetFetchResponseGroup
): OffsetFetchResponseGroup {
  const { groupId } = request
  const group = hasExtension(request, ExtensionTag.OFFSET_EXPIRY) ? state.group(groupId) : undefined
  if (group === undefined) return response

  const retention = new OffsetRetention(state, groupId, group)
  const topics = response.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((partition) => {
      const committed = state.offsets.get(groupId, topic.name, partition.partitionIndex)
      const expiry = committed && { leftMs: retention.leftMs(committed), periodMs: retention.periodMs(committed) }
      if (expiry === undefined || expiry.leftMs === Infinity) return partition
      return { ...partition, unknownTaggedFields: [offsetExpiryField(expiry)] }
    })
  }))
  return { ...response, topics }
}
