// Adds to an OffsetFetch response how long each offset has not changed, for a client that asks
// (ExtensionTag.OFFSET_PROGRESS). The time during which the group was stopped does not count. Starts are only observed,
// not stored, so a new coordinator does not know them.
import { ExtensionTag, hasExtension, offsetProgressField } from '@odradek/protocol'
import type { GroupState } from '../group/group-state.ts'
import type { OffsetFetchRequestGroup, OffsetFetchResponseGroup } from '../types.ts'
import type { GroupOffsets } from './offset-store.ts'

/** Starts that follow each other more closely count as one, so that a consumer in a crash loop is still found. */
const RESTART_MS = 3_600_000

export class ProgressTimes {
  readonly #starts = new WeakMap<GroupOffsets, { readonly firstMs: number; readonly lastMs: number }>()

  /** Call it before a member joins. */
  onJoin(state: GroupState, groupId: string): void {
    const offsets = state.offsets.ofGroup(groupId)
    if (offsets === undefined || state.group(groupId)?.state !== 'Empty') return

    const { now } = state
    const before = this.#starts.get(offsets)
    const isLoop =
      before !== undefined &&
      now - before.lastMs < RESTART_MS &&
      ![...offsets.values()].some(({ changedAtMs }) => changedAtMs > before.lastMs)
    this.#starts.set(offsets, { firstMs: isLoop ? before.firstMs : now, lastMs: now })
  }

  addTo(
    response: OffsetFetchResponseGroup,
    state: GroupState,
    request: OffsetFetchRequestGroup
  ): OffsetFetchResponseGroup {
    const { groupId } = request
    const offsets = hasExtension(request, ExtensionTag.OFFSET_PROGRESS) ? state.offsets.ofGroup(groupId) : undefined
    if (offsets === undefined) return response

    const startedMs = this.#starts.get(offsets)?.firstMs ?? 0
    const topics = response.topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((partition) => {
        const committed = state.offsets.get(groupId, topic.name, partition.partitionIndex)
        if (committed === undefined) return partition

        const { changedAtMs, commitIntervalMs } = committed
        const field = offsetProgressField({
          unchangedMs: state.now - Math.max(changedAtMs, startedMs),
          commitIntervalMs
        })
        return { ...partition, unknownTaggedFields: [...(partition.unknownTaggedFields ?? []), field] }
      })
    }))
    return { ...response, topics }
  }
}
