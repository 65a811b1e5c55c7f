// The members that serve the state of each partition, for interactive queries between the instances of an application.
import type { HeldPartitions } from '../consumer/member.ts'
import type { StreamsMember } from './member.ts'
import type { ServedPartitions, StreamsSoftState } from './soft-state.ts'
import type { StreamsGroup } from './streams-group.ts'
import { listTasks, type TaskKind } from './tasks.ts'
import type { ConfiguredTopology } from './topology.ts'

/** The partitions of members with an endpoint; `member` replaces the one that is stored as `storedId`. */
export function servedPartitions(
  group: StreamsGroup,
  member: StreamsMember,
  {
    softState,
    topology,
    storedId
  }: { readonly softState: StreamsSoftState; readonly topology: ConfiguredTopology; readonly storedId: string }
): ServedPartitions[] {
  const members = group.membersExcept(member.memberId, storedId)
  return [...members, member].flatMap((each) => {
    const { userEndpoint } = each.profile
    if (userEndpoint === null) return []
    const partitions = (kind: TaskKind) => toPartitions(each.assigned, kind, topology)
    return softState.servedBy(each, () => ({
      userEndpoint,
      activePartitions: partitions('active'),
      standbyPartitions: partitions('standby')
    }))
  })
}

function toPartitions(tasks: HeldPartitions, kind: TaskKind, { byId, partitionCount }: ConfiguredTopology) {
  return listTasks(tasks, kind).flatMap(({ subtopologyId, partitions }) => {
    const sources = byId.get(subtopologyId)?.sources ?? []
    // The number of tasks of a subtopology is the number of partitions of its largest source.
    return sources.map((topic) => ({
      topic,
      partitions: partitions.filter((partition) => partition < partitionCount(topic))
    }))
  })
}
