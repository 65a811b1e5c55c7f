// Groups of Kafka Streams and their committed offsets.
import type { StreamsGroupDescription } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import { executionException, runtimeException, wrapped } from '../java.ts'
import { call } from '../tool/tool.ts'
import type { GroupsContext } from './groups-context.ts'
import type { PartitionOffset } from './reset.ts'

export async function describeStreamsGroup(
  { admin, timeoutMs }: GroupsContext,
  groupId: string,
  { includeTopologyDescription = false } = {}
): Promise<StreamsGroupDescription> {
  const described = call(
    'describeStreamsGroups(api=FIND_COORDINATOR)',
    admin.describeStreamsGroups([groupId], { timeoutMs, includeTopologyDescription })
  )
  return (await wrapped(described, executionException)).get(groupId) as StreamsGroupDescription
}

/**
 * The committed offsets of the group's source topics, and those of its repartition topics unless only input topics are
 * requested.
 */
export async function committedOffsets(
  context: GroupsContext,
  groupId: string,
  { onlyInput }: { onlyInput: boolean }
): Promise<ReadonlyMap<string, PartitionOffset & { readonly leaderEpoch: number | undefined }>> {
  const { admin, timeoutMs } = context
  const { subtopologies } = await wrapped(describeStreamsGroup(context, groupId), runtimeException)
  const topics = new Set(
    subtopologies.flatMap(({ sourceTopics, repartitionSourceTopics }) => [
      ...sourceTopics,
      ...(onlyInput ? [] : repartitionSourceTopics.map(({ name }) => name))
    ])
  )
  const found = await wrapped(
    admin.listStreamsGroupOffsets([groupId], { timeoutMs }),
    executionException,
    runtimeException
  )
  const offsets = [...(found.get(groupId)?.offsets.values() ?? [])].flatMap((one) =>
    one !== null && topics.has(one.topic) ? [one] : []
  )
  return new Map(offsets.map((one) => [partitionKey(one.topic, one.partition), one]))
}
