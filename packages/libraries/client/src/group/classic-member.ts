// The state machine of one member of a classic group: its identity, its next request, and how it reacts to responses.
// This code is synchronous. classic-session.ts sends the requests and reports the responses.
//
// unjoined → joining → syncing → stable. A response that reveals a newer generation leads back to unjoined.
import { ErrorCode } from '@odradek/protocol'
import { KafkaError } from '../errors.ts'

export type ClassicPhase = 'unjoined' | 'joining' | 'syncing' | 'stable'

export type Verdict =
  | { readonly kind: 'ok' }
  /** Retry immediately, or after a back-off. */
  | { readonly kind: 'retry'; readonly isSoon: boolean }
  | { readonly kind: 'fatal'; readonly error: KafkaError }

const NO_GENERATION = -1

export class ClassicMember {
  phase: ClassicPhase = 'unjoined'
  memberId = ''
  generationId = NO_GENERATION
  /** Assignor that the group agreed on. */
  protocolName: string | undefined
  reason = ''
  /** True when the member's generation has ended, so that other members may own its partitions. */
  hasLostPartitions = false
  #lost = { memberId: '', generationId: NO_GENERATION }

  get isMember(): boolean {
    return this.generationId !== NO_GENERATION
  }

  /**
   * The identity with which delivered records are committed. Until `poll` has reported lost partitions, it is the old
   * identity, so that the coordinator rejects the commit.
   */
  get committer(): { readonly memberId: string; readonly generationId: number } {
    const { memberId, generationId } = this.hasLostPartitions ? this.#lost : this
    return { memberId, generationId }
  }

  requestRejoin(reason: string): void {
    if (this.phase === 'stable') this.reason = reason
    this.phase = 'unjoined'
  }

  /** Called when the group no longer recognizes this member, which must then rejoin. */
  reset(reason: string, keepsId = false): void {
    if (this.isMember) {
      this.hasLostPartitions = true
      this.#lost = { memberId: this.memberId, generationId: this.generationId }
    }
    if (!keepsId) this.memberId = ''
    this.generationId = NO_GENERATION
    this.requestRejoin(reason)
  }

  onJoin(
    errorCode: number,
    response: { memberId: string; generationId: number; protocolName: string | null }
  ): Verdict {
    switch (errorCode) {
      case ErrorCode.NONE:
        this.memberId = response.memberId
        this.generationId = response.generationId
        this.protocolName = response.protocolName ?? undefined
        this.phase = 'syncing'
        return { kind: 'ok' }
      case ErrorCode.MEMBER_ID_REQUIRED:
        this.memberId = response.memberId
        return { kind: 'retry', isSoon: true }
      case ErrorCode.UNKNOWN_MEMBER_ID:
        this.reset('the group does not know this member')
        return { kind: 'retry', isSoon: true }
      case ErrorCode.ILLEGAL_GENERATION:
        this.reset('the generation of this member is over', true)
        return { kind: 'retry', isSoon: true }
      default:
        return this.#other(errorCode)
    }
  }

  onSync(errorCode: number): Verdict {
    switch (errorCode) {
      case ErrorCode.NONE:
        this.phase = 'stable'
        this.reason = ''
        return { kind: 'ok' }
      case ErrorCode.REBALANCE_IN_PROGRESS:
        this.phase = 'unjoined'
        return { kind: 'retry', isSoon: true }
      case ErrorCode.UNKNOWN_MEMBER_ID:
        this.reset('the group does not know this member')
        return { kind: 'retry', isSoon: true }
      case ErrorCode.ILLEGAL_GENERATION:
        this.reset('the generation of this member is over', true)
        return { kind: 'retry', isSoon: true }
      default:
        this.phase = 'unjoined'
        return this.#other(errorCode)
    }
  }

  /** `sentGeneration` is the generation of the request; responses to an older one change nothing. */
  onHeartbeat(errorCode: number, sentGeneration: number): Verdict {
    if (sentGeneration !== this.generationId || errorCode === ErrorCode.NONE) return { kind: 'ok' }
    switch (errorCode) {
      case ErrorCode.REBALANCE_IN_PROGRESS:
        if (this.phase === 'stable') this.requestRejoin('the group rebalances')
        return { kind: 'ok' }
      case ErrorCode.UNKNOWN_MEMBER_ID:
        this.reset('the group does not know this member')
        return { kind: 'ok' }
      case ErrorCode.ILLEGAL_GENERATION:
        this.reset('the generation of this member is over', true)
        return { kind: 'ok' }
      default:
        return this.#other(errorCode)
    }
  }

  #other(errorCode: number): Verdict {
    const error = new KafkaError(errorCode)
    if (errorCode === ErrorCode.REBALANCE_IN_PROGRESS) return { kind: 'retry', isSoon: true }
    if (errorCode === ErrorCode.FENCED_INSTANCE_ID) this.reset('another member took this group.instance.id')
    return error.retriable ? { kind: 'retry', isSoon: false } : { kind: 'fatal', error }
  }
}
