// The state of one member of a streams group (KIP-1071): its epoch, the assigned tasks, and the current ones.
// Synchronous; streams-membership.ts sends heartbeats and lets poll reconcile.
//
// The coordinator sends new tasks only once. After a lost response the member joins again: it keeps its tasks, and the
// next response contains the complete assignment.
import { ErrorCode, type StreamsGroupHeartbeatResponse } from '@odradek/protocol'
import { KafkaError } from '../../errors.ts'
import { type HeartbeatVerdict, memberError, RESYNC_HEARTBEATS } from './consumer-member.ts'
import type { StreamsStatus, StreamsTaskIds, StreamsTasks } from './streams-group.ts'

export interface StreamsHeartbeatBody {
  readonly memberEpoch: number
  /** True for a complete request, with all data of the member. */
  readonly isJoining: boolean
  /** null when unchanged since the last request. */
  readonly owned: StreamsTasks | null
}

/** The status codes of StreamsGroupHeartbeat that mean that no tasks are assigned yet. */
const notReady: ReadonlySet<number> = new Set([1, 2, 3, 5])

const nothing: StreamsTasks = { active: [], standby: [], warmup: [], isReady: false }

/** The part of a response that concerns the member. */
export type StreamsResponse = Pick<
  StreamsGroupHeartbeatResponse,
  'errorCode' | 'errorMessage' | 'memberEpoch' | 'activeTasks' | 'standbyTasks' | 'warmupTasks' | 'status'
>

export class StreamsMember {
  /** 0 while joining. */
  memberEpoch = 0
  /** Set when the assignment of the coordinator differs from the current one; poll applies it. */
  target: StreamsTasks | undefined
  hasLostPartitions = false
  /** The tasks that the coordinator assigned last. */
  #lastSent = nothing
  #owned = nothing
  #isOwnedSent = true
  #isResponseLost = false
  /**
   * The member rejoins after this many heartbeats, because the response to an abandoned request may have contained
   * tasks.
   */
  #resyncHeartbeats = 0
  #lostEpoch = 0
  /** Incremented when the member is fenced, so that responses for the previous membership are ignored. */
  #membershipVersion = 0
  #sentMembershipVersion = 0
  #sentOwned = nothing
  /** The tasks in the last heartbeat, if it had any. */
  #reported: StreamsTasks | undefined

  get isMember(): boolean {
    return this.memberEpoch > 0
  }

  get isReady(): boolean {
    return this.#lastSent.isReady
  }

  /**
   * The epoch for commits. Until `poll` has reported lost partitions, it is the old epoch, so that the coordinator
   * rejects the commit.
   */
  get committerEpoch(): number {
    return this.hasLostPartitions ? this.#lostEpoch : this.memberEpoch
  }

  /** Sets the current tasks of the member. */
  own(owned: StreamsTasks): void {
    this.#owned = owned
    this.#isOwnedSent = false
  }

  get hasNews(): boolean {
    return !this.#isOwnedSent
  }

  onResponseLost(): void {
    this.#resyncHeartbeats = RESYNC_HEARTBEATS
    this.#isResponseLost = true
  }

  next(): StreamsHeartbeatBody {
    const isJoining = this.memberEpoch === 0 || this.#isResponseLost
    this.#sentMembershipVersion = this.#membershipVersion
    this.#sentOwned = this.#owned
    this.#reported = isJoining || this.#isOwnedSent ? undefined : this.#owned
    if (isJoining) return { memberEpoch: 0, isJoining, owned: nothing }
    return { memberEpoch: this.memberEpoch, isJoining, owned: this.#reported ?? null }
  }

  onResponse(response: StreamsResponse): HeartbeatVerdict {
    if (this.#sentMembershipVersion !== this.#membershipVersion) return { kind: 'ok' }
    switch (memberError(response.errorCode, this.memberEpoch)) {
      case ErrorCode.NONE:
        this.#accept(response)
        return { kind: 'ok' }
      case ErrorCode.UNKNOWN_MEMBER_ID:
      case ErrorCode.FENCED_MEMBER_EPOCH:
        this.fence()
        return { kind: 'fenced' }
      default: {
        this.#isResponseLost = true
        const error = new KafkaError(response.errorCode, { message: response.errorMessage })
        return error.retriable ? { kind: 'retry' } : { kind: 'fatal', error }
      }
    }
  }

  get owned(): StreamsTasks {
    return this.#owned
  }

  onBackgroundResponse(response: StreamsResponse): void {
    if (response.memberEpoch >= this.memberEpoch) this.#takeAssignment(response, this.#owned)
    else this.#isResponseLost ||= response.activeTasks !== null
  }

  /** Called when the coordinator has removed this member from the group. */
  fence(): void {
    if (this.memberEpoch > 0) {
      this.hasLostPartitions = true
      this.#lostEpoch = this.memberEpoch
    }
    this.#membershipVersion++
    this.memberEpoch = 0
    this.target = undefined
    this.#lastSent = nothing
    this.#owned = nothing
    this.#isOwnedSent = true
    this.#isResponseLost = false
  }

  #accept(response: StreamsResponse): void {
    const wasLost = this.#isResponseLost
    this.#isResponseLost = false
    // A joining member sends no tasks.
    if (this.#sentOwned === this.#owned) this.#isOwnedSent = !wasLost
    this.#takeAssignment(response, this.#reported)
    // A join would release the tasks that the member is still closing.
    const isSettled = this.#owned === this.#lastSent
    if (isSettled && this.#resyncHeartbeats > 0) this.#isResponseLost = --this.#resyncHeartbeats === 0
  }

  #takeAssignment(response: StreamsResponse, reported: StreamsTasks | undefined): void {
    const { memberEpoch, activeTasks, standbyTasks, warmupTasks, status } = response
    this.memberEpoch = memberEpoch
    const isReady = !(status ?? []).some(({ statusCode }: StreamsStatus) => notReady.has(statusCode))
    const tasks = listed({ active: activeTasks, standby: standbyTasks, warmup: warmupTasks })
    // Apache Kafka 4.4.1 echoes the tasks that a heartbeat confirms. Applying them would cause another confirmation.
    const isUnchanged = activeTasks === null || (reported === this.#lastSent && areSameTasks(tasks, reported))
    if (isUnchanged && isReady === this.#lastSent.isReady) return
    this.#lastSent = { ...(isUnchanged ? this.#lastSent : tasks), isReady }
    this.target = this.#lastSent
  }
}

function listed(
  tasks: Readonly<Record<'active' | 'standby' | 'warmup', StreamsTaskIds | null>>
): Omit<StreamsTasks, 'isReady'> {
  return { active: tasks.active ?? [], standby: tasks.standby ?? [], warmup: tasks.warmup ?? [] }
}

function areSameTasks(a: Omit<StreamsTasks, 'isReady'>, b: Omit<StreamsTasks, 'isReady'>): boolean {
  const names = (tasks: StreamsTaskIds): string =>
    tasks
      .flatMap(({ subtopologyId, partitions }) => partitions.map((partition) => `${subtopologyId}_${partition}`))
      .sort()
      .join()
  return (['active', 'standby', 'warmup'] as const).every((kind) => names(a[kind]) === names(b[kind]))
}
