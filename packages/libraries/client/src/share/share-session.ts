// The client's side of a share session with one leader (KIP-932): the partitions that the broker knows, and the epoch
// of each request. Synchronous; one request at a time. A session begins with epoch 0, which must not contain
// acknowledgements: a new session ends the previous one and with it all locks of this member.
import { topicIdPartitionKey, ZERO_UUID } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { KafkaError } from '../errors.ts'

export interface SharePartitionId {
  readonly topicId: string
  readonly partition: number
}

const INITIAL_EPOCH = 0
const FINAL_EPOCH = -1

export class ShareSession {
  #epoch = INITIAL_EPOCH
  #partitions = new Map<string, SharePartitionId>()

  /** The epoch of the next request. */
  get epoch(): number {
    return this.#epoch
  }

  get isOpen(): boolean {
    return this.#epoch !== INITIAL_EPOCH
  }

  get finalEpoch(): number {
    return FINAL_EPOCH
  }

  /**
   * The changes that the next fetch must contain, so that the broker knows exactly the wanted partitions. The broker
   * also adds the partitions whose records that fetch acknowledges, unless the fetch forgets them.
   */
  next(
    wanted: readonly SharePartitionId[],
    acknowledged: readonly SharePartitionId[] = []
  ): { added: SharePartitionId[]; forgotten: SharePartitionId[] } {
    const next = new Map(
      wanted.filter(({ topicId }) => topicId !== ZERO_UUID).map((each) => [topicIdPartitionKey(each), each])
    )
    const known = this.isOpen ? this.#partitions : new Map<string, SharePartitionId>()
    const listed = new Map([...known, ...acknowledged.map((each) => [topicIdPartitionKey(each), each] as const)])
    this.#partitions = next
    return {
      added: [...next].filter(([key]) => !known.has(key)).map(([, each]) => each),
      forgotten: [...listed].filter(([key]) => !next.has(key)).map(([, each]) => each)
    }
  }

  /** False when the session has ended. */
  onResponse(errorCode: number): boolean {
    // After a request with a top-level error the broker may not know its partitions.
    if (errorCode !== ErrorCode.NONE) this.reset()
    else this.#epoch = this.#epoch === 0x7fffffff ? 1 : this.#epoch + 1
    return errorCode === ErrorCode.NONE
  }

  /** Starts a new session, because it is unknown whether the broker has applied the last request. */
  reset(): void {
    this.#epoch = INITIAL_EPOCH
    this.#partitions = new Map()
  }
}

export function includesAll(partitions: readonly SharePartitionId[], others: readonly SharePartitionId[]): boolean {
  return new Set(partitions.map(topicIdPartitionKey)).isSupersetOf(new Set(others.map(topicIdPartitionKey)))
}

export function lostSession(): KafkaError {
  return new KafkaError(ErrorCode.SHARE_SESSION_NOT_FOUND)
}
