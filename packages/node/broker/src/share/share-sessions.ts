// Share sessions: the partitions that a member of a share group reads, so that requests contain only changes. A session
// belongs to one connection and ends with it.
import { FairShare, type Uuid } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'

export interface SharedTopicPartition {
  readonly topicId: Uuid
  readonly partition: number
}

export interface ShareSession {
  readonly groupId: string
  readonly memberId: string
  readonly connectionId: string
  readonly owner: string
  /** The memory that is counted for the session. */
  bytes: number
  epoch: number
  /** Partitions by name, in the order of the next reads. */
  readonly partitions: Map<string, SharedTopicPartition>
  /** Ends the wait of a worker's fetch. The next request of the session does so, from another connection. */
  endWait?: (() => void) | undefined
  /** The fetch with this epoch must not wait. An interruption can overtake its fetch. */
  interruptedEpoch?: number
}

export const INITIAL_EPOCH = 0
export const FINAL_EPOCH = -1
const SESSION_BYTES = 500
const PARTITION_BYTES = 200

export class ShareSessions {
  readonly #slots: FairShare
  readonly #memory: FairShare
  readonly #sessions = new Map<string, ShareSession>()

  constructor(slots: () => number, bytesMax: () => number) {
    this.#slots = new FairShare(slots)
    this.#memory = new FairShare(bytesMax)
  }

  get size(): number {
    return this.#sessions.size
  }

  /** The partitions of all sessions. */
  get partitionCount(): number {
    return this.#sessions.values().reduce((sum, { partitions }) => sum + partitions.size, 0)
  }

  /**
   * Creates a session that replaces the member's previous one. Returns SHARE_SESSION_LIMIT_REACHED when there are too
   * many.
   */
  create(
    groupId: string,
    memberId: string,
    { connectionId, owner }: Pick<ShareSession, 'connectionId' | 'owner'>
  ): ShareSession | number {
    const key = shareSessionKey(groupId, memberId)
    const previous = this.#sessions.get(key)
    if (previous !== undefined) this.end(previous)
    const session: ShareSession = { groupId, memberId, connectionId, owner, bytes: 0, epoch: 1, partitions: new Map() }
    if (!this.#slots.hasRoom(owner, 1) || !this.resize(session)) return ErrorCode.SHARE_SESSION_LIMIT_REACHED
    this.#slots.add(owner, 1)
    this.#sessions.set(key, session)
    return session
  }

  /**
   * Counts the memory of the session's current partitions. False when there is no room for them: the session must end.
   */
  resize(session: ShareSession): boolean {
    const change =
      SESSION_BYTES + 4 * session.groupId.length + PARTITION_BYTES * session.partitions.size - session.bytes
    if (change === 0) return true
    if (change > 0 && !this.#memory.hasRoom(session.owner, change)) return false
    this.#memory.add(session.owner, change)
    session.bytes += change
    return true
  }

  /** The session that the request continues; each epoch is valid once. */
  continue(groupId: string, memberId: string, epoch: number): ShareSession | number {
    const session = this.#sessions.get(shareSessionKey(groupId, memberId))
    if (session === undefined) return ErrorCode.SHARE_SESSION_NOT_FOUND
    if (epoch === FINAL_EPOCH) return session
    if (session.epoch !== epoch) return ErrorCode.INVALID_SHARE_SESSION_EPOCH
    session.epoch = epoch === 0x7fffffff ? 1 : epoch + 1
    session.endWait?.()
    return session
  }

  /** Ends the wait of a worker's fetch, without advancing the session. */
  interrupt(groupId: string, memberId: string, epoch: number): void {
    const session = this.#sessions.get(shareSessionKey(groupId, memberId))
    if (session === undefined) return

    session.interruptedEpoch = epoch
    session.endWait?.()
  }

  /** False when the session has ended, or a newer one of its member has replaced it. */
  isCurrent(session: ShareSession): boolean {
    return this.#sessions.get(shareSessionKey(session.groupId, session.memberId)) === session
  }

  /** False when it was not current. */
  end(session: ShareSession): boolean {
    if (!this.isCurrent(session)) return false
    session.endWait?.()
    this.#slots.add(session.owner, -1)
    this.#memory.add(session.owner, -session.bytes)
    return this.#sessions.delete(shareSessionKey(session.groupId, session.memberId))
  }

  hasGroup(groupId: string): boolean {
    return this.#sessions.values().some((session) => session.groupId === groupId)
  }

  of(connectionId: string): ShareSession[] {
    return [...this.#sessions.values().filter((session) => session.connectionId === connectionId)]
  }
}

function shareSessionKey(groupId: string, memberId: string): string {
  return `${groupId.length} ${groupId} ${memberId}`
}
