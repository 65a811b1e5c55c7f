// Deletes groups, and the offsets of deleted topics. Either can concern any number of offsets, so both are written in
// slices that share one lane of the scheduler. A slice carries only names, and reads the state in which it is written.
// While the lane has budget, a slice runs immediately, so small deletions keep their order among other requests.
import { ErrorCode } from '@odradek/protocol'
import type { Scheduler } from '@odradek/world'
import type { GroupShard } from '../group/group-shard.ts'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { clientError, type GroupResult } from '../group/result.ts'
import type { CoordinatorRuntime } from '../runtime/runtime.ts'
import { forgetTopics } from '../share/offsets.ts'
import {
  type DeletedTopic,
  deleteGroup,
  deleteOffsetsOfGroup,
  deleteOffsetsOfTopics,
  findOffsetsOfTopics,
  type OffsetsOfTopic
} from './delete.ts'
import { SLICE_OFFSETS } from './offset-store.ts'

const LANE = 'offset deletion'
/** A group with at most this many offsets is deleted in one batch. */
const ATOMIC_OFFSETS_MAX = 10_000

export class BulkDeletions {
  readonly #runtime: CoordinatorRuntime<GroupShard, GroupRecord>
  readonly #scheduler: Scheduler
  readonly #deleting = new Set<string>()

  constructor(runtime: CoordinatorRuntime<GroupShard, GroupRecord>, scheduler: Scheduler) {
    this.#runtime = runtime
    this.#scheduler = scheduler
  }

  /** True while only some of the group's offsets are deleted. No request may join the group or use its offsets then. */
  isDeleting(groupId: string): boolean {
    return this.#deleting.has(groupId)
  }

  /** Returns the error code for the client. */
  deleteGroup(partition: number, groupId: string): number | Promise<number> {
    return this.#inLane(() => {
      if (this.isDeleting(groupId)) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
      const keys = this.#runtime.read(
        partition,
        ({ state }) => keysOfLargeGroup(state, groupId),
        () => undefined
      )
      if (keys === undefined) return this.#write(partition, (state) => deleteGroup(state, groupId))
      this.#deleting.add(groupId)
      return this.#deleteInSlices(partition, groupId, keys).finally(() => this.#deleting.delete(groupId))
    })
  }

  async #deleteInSlices(partition: number, groupId: string, keys: readonly string[]): Promise<number> {
    for (let from = 0; from < keys.length; from += SLICE_OFFSETS) {
      const slice = keys.slice(from, from + SLICE_OFFSETS)
      const errorCode = await this.#scheduler.run(LANE, () =>
        this.#write(partition, (state) => deleteOffsetsOfGroup(state, groupId, slice))
      )
      if (errorCode !== ErrorCode.NONE) return errorCode
    }
    const errorCode = await this.#write(partition, (state) => deleteGroup(state, groupId))
    // The group can expire as soon as its last offset is gone.
    return errorCode === ErrorCode.GROUP_ID_NOT_FOUND ? ErrorCode.NONE : errorCode
  }

  /** Resolves when each slice is committed or has failed. A slice does not wait for the commit of the previous one. */
  async deleteTopics(partition: number, topics: readonly DeletedTopic[]): Promise<void> {
    const writes: (number | Promise<number>)[] = []
    let pending: OffsetsOfTopic[] | undefined
    let hasMore = false
    const deleteSlice = ({ state }: GroupShard): GroupResult<number> => {
      const shared =
        pending === undefined ? forgetTopics(state, new Set(topics.map(({ topicId }) => topicId))).records : []
      pending ??= findOffsetsOfTopics(state, topics)
      const records = [...deleteOffsetsOfTopics(state, pending), ...shared]
      hasMore = pending.length > 0
      return { records, response: ErrorCode.NONE, isSplittable: true }
    }
    do {
      hasMore = false
      await this.#scheduler.run(LANE, () =>
        writes.push(this.#runtime.write('onTopicsDeleted', partition, deleteSlice, clientError))
      )
    } while (hasMore)
    await Promise.all(writes)
  }

  #write(partition: number, step: (state: GroupState) => GroupResult<number>): number | Promise<number> {
    return this.#runtime.write('DeleteGroups', partition, ({ state }) => step(state), clientError)
  }

  /** Like `Scheduler.run`, but returns the step's own result if the step has run immediately. */
  #inLane(step: () => number | Promise<number>): number | Promise<number> {
    let result: number | Promise<number> | undefined
    const later = this.#scheduler.run(LANE, () => {
      result = step()
      return result
    })
    return result ?? later.then((errorCode) => errorCode)
  }
}

/** The keys of the group's offsets, if it can be deleted but not in one batch. */
function keysOfLargeGroup(state: GroupState, groupId: string): string[] | undefined {
  const offsets = state.offsets.ofGroup(groupId)
  if (offsets === undefined || offsets.size <= ATOMIC_OFFSETS_MAX) return undefined
  return state.group(groupId)?.checkDeletion() === ErrorCode.NONE ? [...offsets.keys()] : undefined
}
