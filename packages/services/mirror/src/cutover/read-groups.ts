// Reads the evidence about the selected groups that have an offset in a copied topic.

import { topicPartitionKey } from '@odradek/base'
import type { GroupListing, Outcomes } from '@odradek/client'
import { type GroupOffset, type GroupRef, isActive, readGroupProgress, toGroupRef } from '../group-offsets.ts'
import { translateWith } from '../offset-syncs.ts'
import { groupStateTopics, lacksFill } from '../streams-topics.ts'
import { type Clusters, requireAll } from './clusters.ts'
import type { GroupEvidence, OffsetEvidence } from './evidence.ts'
import type { SyncHistory } from './sync-history.ts'

interface SourceGroup extends GroupRef, Omit<GroupEvidence, 'offsets'> {
  readonly offsets: readonly GroupOffset[]
}

export async function readSourceGroups(
  { pair, source }: Clusters,
  listings: readonly GroupListing[]
): Promise<SourceGroup[]> {
  const isSelected = pair.groupFilter()
  const selected = listings.filter(({ groupId }) => isSelected(groupId))
  const isCopied = pair.topicFilter()
  const committed = requireAll(await readGroupProgress(source.admin, selected.map(toGroupRef), isCopied))

  const stateTopics = groupStateTopics(
    source.topicIds.keys(),
    listings.map(({ groupId }) => groupId)
  )

  const findUncopied = (group: string): string[] => {
    const inputs = new Set([...(committed.get(group)?.values() ?? [])].flatMap((at) => at?.topic ?? []))
    return [...inputs].filter((topic) => source.topicIds.has(topic) && !isCopied(topic)).sort()
  }

  const groups = selected.map((listing) => ({
    ...toGroupRef(listing),
    isActive: isActive(listing),
    stateTopics: stateTopics.get(listing.groupId) ?? [],
    uncopiedInputs: findUncopied(listing.groupId),
    offsets: [...(committed.get(listing.groupId) ?? [])].flatMap(([key, at]) =>
      at && source.logs.has(key) ? [at] : []
    )
  }))
  return groups.filter(({ offsets }) => offsets.length > 0)
}

export async function readGroups(
  clusters: Clusters,
  groups: readonly SourceGroup[],
  history: SyncHistory,
  { values: synced, errors }: Outcomes<ReadonlyMap<string, GroupOffset | null>>
): Promise<GroupEvidence[]> {
  const evidence: GroupEvidence[] = []
  for (const group of groups) {
    if (errors.has(group.group)) throw errors.get(group.group)
    const offsets: OffsetEvidence[] = []
    for (const committed of group.offsets) {
      offsets.push(await readOffset(clusters, history, { ...group, committed, synced: synced.get(group.group) }))
    }
    evidence.push({ ...group, offsets })
  }
  return evidence
}

async function readOffset(
  { pair, source, target }: Clusters,
  history: SyncHistory,
  {
    group,
    isShare,
    committed,
    synced
  }: GroupRef & { committed: GroupOffset; synced: ReadonlyMap<string, GroupOffset | null> | undefined }
): Promise<OffsetEvidence> {
  const { topic, partition, offset } = committed
  const copyKey = topicPartitionKey({ topic: pair.copyName(topic), partition })
  const log = source.logs.get(topicPartitionKey(committed))!
  const copy = target.logs.get(copyKey)
  const targetOffset = synced?.get(copyKey)?.offset
  const hasCaughtUp = (await source.committed.first(log, offset)) === undefined
  const known = {
    topic,
    partition,
    sourceOffset: offset,
    hasCaughtUp,
    lacksFill: lacksFill({ source: committed.metadata, target: synced?.get(copyKey)?.metadata }),
    targetOffset,
    translatedOffset: history.syncs.translate({ topic, partition }, offset)
  }

  // Below the log start, a consumer follows auto.offset.reset as if it had no offset. A share group moves to the start.
  if (copy === undefined || targetOffset === undefined || (targetOffset < copy.start && !isShare)) {
    return { ...known, targetOffset: undefined, safeOffset: 0, isExact: false }
  }

  const next = (await target.committed.first(copy, targetOffset))?.offset
  if (hasCaughtUp) return { ...known, safeOffset: copy.highWatermark, isExact: next === undefined }

  const { closest, checkpoints } = history.get(committed)
  const sync = closest.get(offset)
  const checkpoint = checkpoints.get(group)
  const byCheckpoint = checkpoint !== undefined && checkpoint.upstreamOffset <= offset ? checkpoint.downstreamOffset : 0
  const safeOffset = Math.max(copy.start, sync === undefined ? byCheckpoint : translateWith(sync, offset))

  // The translation is exact if the group has processed no record after the offset sync. A share group may also have
  // finished records after its start offset, unless the leader reports that it has not.
  const repeated = await source.committed.first({ ...log, end: offset }, (sync?.upstreamOffset ?? -1) + 1)
  const isProven = sync === undefined || sync.upstreamOffset + 1 >= log.start
  return {
    ...known,
    safeOffset,
    isExact:
      (!isShare || committed.hasFinishedLater === false) &&
      isProven &&
      repeated === undefined &&
      (next ?? copy.end) >= safeOffset
  }
}
