// Lists the committed offsets of a shard for metrics, in parts, between which the reader may let other work run.
import type { GroupState } from '../group/group-state.ts'
import { presentTopicFilter } from './fetch.ts'
import { type CommittedOffset, SLICE_OFFSETS } from './offset-store.ts'

export interface GroupOffset {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/**
 * Each group is listed as of one moment, and its offsets are adjacent. A part ends only between groups, or between the
 * topics of a large group.
 */
export function* listOffsets(state: GroupState): Generator<readonly GroupOffset[]> {
  let part: GroupOffset[] = []
  let visited = 0
  for (const groupId of state.offsets.groupIds()) {
    const isOfPresentTopic = presentTopicFilter(state)
    const all: readonly CommittedOffset[] = [...(state.offsets.ofGroup(groupId)?.values() ?? [])]
    for (const offsets of all.length > SLICE_OFFSETS ? Map.groupBy(all, ({ topic }) => topic).values() : [all]) {
      for (const committed of offsets) {
        const { topic, partition, offset } = committed
        if (isOfPresentTopic(committed)) part.push({ groupId, topic, partition, offset })
      }
      visited += offsets.length
      if (visited < SLICE_OFFSETS) continue
      yield part
      part = []
      visited = 0
    }
  }
  yield part
}
