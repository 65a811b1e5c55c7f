// The client side of an incremental fetch session (KIP-227) with one broker, for consumers and followers. It decides
// which partitions a request must name, given the partitions that the broker already knows. Synchronous: the fetcher
// sends the result of `next` and reports the outcome. One request at a time.
//
// A session stores topic ids: a recreated topic is removed with its old id and added with the new one.
import { type Uuid, ZERO_UUID } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'

export interface SessionPartition {
  readonly topic: string
  /** undefined when the broker does not report ids; requests then use the name. */
  readonly topicId: Uuid | undefined
  readonly partition: number
  readonly currentLeaderEpoch: number
  readonly fetchOffset: number
  readonly partitionMaxBytes: number
  /** For followers: the epoch of the last record, and the start offset of the log. */
  readonly lastFetchedEpoch?: number
  readonly logStartOffset?: number
}

export interface SessionRequest {
  readonly sessionId: number
  readonly sessionEpoch: number
  readonly usesTopicIds: boolean
  readonly send: readonly SessionPartition[]
  readonly forget: readonly SessionPartition[]
}

const INITIAL_EPOCH = 0
const FINAL_EPOCH = -1

export class FetchSession {
  #id = 0
  #epoch = INITIAL_EPOCH
  #usesTopicIds = true
  /** The partitions that the broker knows, by topic and partition. */
  #partitions = new Map<string, SessionPartition>()

  /** True when the broker has the session, so that the next request names only changes. */
  get isOpen(): boolean {
    return this.#epoch !== INITIAL_EPOCH
  }

  /**
   * Builds the next request. A caller that knows which keys may have changed since the last request passes them as
   * `renewed`, and must always use topic ids.
   */
  next(wanted: ReadonlyMap<string, SessionPartition>, renewed?: ReadonlySet<string>): SessionRequest {
    if (renewed === undefined && wanted.size > 0) this.#chooseNaming(wanted)
    if (!this.isOpen) {
      this.#partitions = new Map(wanted)
      return this.#request([...wanted.values()], [])
    }
    const send: SessionPartition[] = []
    const forget: SessionPartition[] = []
    for (const key of renewed ?? this.#partitions.keys()) {
      const known = this.#partitions.get(key)
      const partition = wanted.get(key)
      if (known === undefined || (partition !== undefined && partition.topicId === known.topicId)) continue
      forget.push(known)
      this.#partitions.delete(key)
    }
    for (const key of renewed ?? wanted.keys()) {
      const known = this.#partitions.get(key)
      const partition = wanted.get(key)
      if (partition === undefined || (known !== undefined && isSame(known, partition))) continue
      send.push(partition)
      this.#partitions.set(key, partition)
    }
    return this.#request(send, forget)
  }

  #request(send: readonly SessionPartition[], forget: readonly SessionPartition[]): SessionRequest {
    return { sessionId: this.#id, sessionEpoch: this.#epoch, usesTopicIds: this.#usesTopicIds, send, forget }
  }

  /** A session uses either topic names or topic ids. */
  #chooseNaming(wanted: ReadonlyMap<string, SessionPartition>): void {
    const usesTopicIds = wanted.values().every(({ topicId }) => topicId !== undefined && topicId !== ZERO_UUID)
    if (usesTopicIds !== this.#usesTopicIds) this.#epoch = INITIAL_EPOCH
    this.#usesTopicIds = usesTopicIds
  }

  /** False when the session has ended and the response contains no data. */
  onResponse(errorCode: number, sessionId: number): boolean {
    if (errorCode !== ErrorCode.NONE) {
      if (errorCode === ErrorCode.FETCH_SESSION_ID_NOT_FOUND) this.#id = 0
      this.#epoch = INITIAL_EPOCH
      return false
    }
    if (sessionId === 0) {
      this.#id = 0
      this.#epoch = INITIAL_EPOCH
    } else if (this.#epoch === INITIAL_EPOCH) {
      this.#id = sessionId
      this.#epoch = 1
    } else if (sessionId !== this.#id) {
      this.#epoch = INITIAL_EPOCH
    } else this.#epoch = this.#epoch === 0x7fffffff ? 1 : this.#epoch + 1
    return true
  }

  /**
   * The request got no response, so the broker's state is uncertain. The id is kept, so that the broker can close the
   * session.
   */
  onFailure(): void {
    this.#epoch = INITIAL_EPOCH
  }

  /** Makes the next response report the partition. Within a session, the broker omits it while it is unchanged. */
  requireReport(key: string): void {
    if (this.#partitions.has(key)) this.#epoch = INITIAL_EPOCH
  }

  /** The request that ends the session, if there is one. */
  final(): { sessionId: number; sessionEpoch: number } | undefined {
    return this.#id === 0 ? undefined : { sessionId: this.#id, sessionEpoch: FINAL_EPOCH }
  }

  /** The names of the topics of the last request, for responses that have only their ids. */
  topicNames(): ReadonlyMap<Uuid, string> {
    const names = new Map<Uuid, string>()
    for (const { topic, topicId } of this.#partitions.values()) {
      if (topicId !== undefined) names.set(topicId, topic)
    }
    return names
  }
}

function isSame(a: SessionPartition, b: SessionPartition): boolean {
  if (a.fetchOffset !== b.fetchOffset || a.currentLeaderEpoch !== b.currentLeaderEpoch) return false
  if (a.lastFetchedEpoch !== b.lastFetchedEpoch || a.logStartOffset !== b.logStartOffset) return false
  return a.partitionMaxBytes === b.partitionMaxBytes
}
