// A member of a classic group with any protocol type, for applications that distribute work other than partitions
// (`@odradek/client/internal`). The application calls `join` whenever `needsJoin` is true, and interprets the assignment.
// Heartbeats run in the background, and call `wake` when the member must rejoin.
import type { JoinGroupResponse } from '@odradek/protocol'
import type { Cluster } from '../network/cluster.ts'
import type { CallOptions } from '../types.ts'
import { ClassicSession } from './classic-session.ts'

export interface GroupRound {
  readonly generationId: number
  /** The protocol that the coordinator has selected, which all members support. */
  readonly protocol: string
  readonly memberId: string
}

export interface GroupMemberOptions {
  readonly groupId: string
  readonly protocolType: string
  readonly sessionTimeoutMs: number
  /** The time that members have to join again when the group rebalances. */
  readonly rebalanceTimeoutMs: number
  readonly heartbeatIntervalMs: number
  /**
   * Returns the protocols that this member supports, each with its metadata, in order of preference. Called before each
   * join attempt.
   */
  protocols(): readonly { readonly name: string; readonly metadata: Buffer }[]
  /** Called when this member is the group's leader. Computes each member's assignment from the members' metadata. */
  assign(round: GroupRound, members: ReadonlyMap<string, Buffer>): ReadonlyMap<string, Buffer>
  /** Called when `needsJoin` became true. */
  wake(): void
}

export interface JoinedGroup extends GroupRound {
  readonly assignment: Buffer
}

export class GroupMember {
  readonly #cluster: Cluster
  readonly #options: GroupMemberOptions
  readonly #session: ClassicSession
  readonly #closing = new AbortController()
  /**
   * True while the member has an assignment. It expires when the coordinator has not responded for a session timeout.
   */
  #hasAssignment = false

  /** Created by `openGroupMember`. Owns the cluster. */
  constructor(cluster: Cluster, options: GroupMemberOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#session = new ClassicSession({
      ...options,
      cluster,
      groupInstanceId: null,
      closing: () => this.#closing.signal,
      wake: () => options.wake(),
      // The next join reports why the coordinator rejects this member.
      onRefused: (error) => this.#session.member.requestRejoin(error.message),
      onSilence: () => this.#session.member.requestRejoin('the coordinator does not respond')
    })
  }

  get needsJoin(): boolean {
    return this.#session.member.phase !== 'stable'
  }

  /** The time since the coordinator last responded to this member. It is meaningful only after the first join. */
  get silentMs(): number {
    return this.#session.silentMs
  }

  requestJoin(reason: string): void {
    this.#session.member.requestRejoin(reason)
    this.#options.wake()
  }

  /**
   * Resolves to the assignment. Undefined means that the coordinator has not responded for a whole session, so that
   * other members may have this member's work: stop the work and join again. Rejects when the group does not accept
   * this member, or with the reason of the signal.
   */
  join(signal: AbortSignal): Promise<JoinedGroup | undefined> {
    const round = ({ generationId, protocolName, memberId }: JoinGroupResponse): GroupRound => ({
      generationId,
      protocol: protocolName ?? '',
      memberId
    })
    return this.#session.join(
      {
        hasLostWork: () => this.#expireAssignment(),
        protocols: () => this.#options.protocols(),
        assign: (joined) => {
          if (joined.leader !== joined.memberId) return []
          const members = new Map(joined.members.map(({ memberId, metadata }) => [memberId, metadata]))
          return [...this.#options.assign(round(joined), members)].map(([memberId, assignment]) => ({
            memberId,
            assignment
          }))
        },
        finish: (joined, assignment) => {
          this.#hasAssignment = true
          return { ...round(joined), assignment }
        }
      },
      signal
    )
  }

  /**
   * Leaves the group, so that other members take over the work before the session expires. Resolves even if the
   * coordinator is unreachable.
   */
  async leave(reason: string, options: CallOptions = {}): Promise<void> {
    const { memberId } = this.#session.member
    this.#session.stopHeartbeats()
    this.#hasAssignment = false
    this.#session.member.reset(reason)
    if (memberId === '') return
    await this.#session.sendLeave(memberId, reason, options).catch((error) => {
      this.#cluster.world.logger.log(
        'WARN',
        'odradek.client.GroupMember',
        'The coordinator could not be notified that this member left',
        error
      )
    })
  }

  /** Closes the connections. Call `leave` first, or the group waits for this member's session to expire. */
  close(): void {
    this.#session.stopHeartbeats()
    this.#closing.abort()
    this.#cluster.close()
  }

  #expireAssignment(): boolean {
    if (!this.#hasAssignment || !this.#session.isSilent) return false
    this.#hasAssignment = false
    this.#session.member.reset('the session timed out without a response from the coordinator')
    return true
  }
}
