// The rate window in the format of release 0.11: the lengths of offset ranges, in the state of a share group that does not
// exist (docs/internals/queue.md). Every coordinator can store it. Calls must not overlap.
import type { SharePartitionKey, ShareStateStore, StateBatch } from '@odradek/coordinator'
import { ErrorCode, type RateWindow } from '@odradek/protocol'
import type { Partition } from '../replica/partition.ts'
import type { Starts } from './allowance.ts'
import { RecordState } from './shared-records.ts'

/**
 * Precedes the name of the queue's group. Its Java hash code is 0, so the window and that group's state have the same
 * coordinator, and a rate makes the queue depend on no further broker.
 */
const GROUP_PREFIX = '__odradek_queue_rate_ainkqcsc_'
const VERSION = 0
const UNSET = -1
/** A delivery count has 16 bits. */
const REVISION_MAX = 32_767
const LAST_OFFSET = 2 ** 52

/**
 * Each number is the length of a range, and a last range fills the remaining offsets. The coordinator keeps the higher
 * delivery count of each offset, so a higher revision replaces all ranges at once.
 */
function encodeWindow(window: RateWindow, revision: number): StateBatch[] {
  const { leaderEpoch, priorEpoch, unknownUntilMs, starts } = window
  const pairs = starts.flatMap(({ timeMs, count }) => [timeMs, count])
  let lastOffset = -1
  return [VERSION, leaderEpoch, priorEpoch, unknownUntilMs, ...pairs, Infinity].map((value, index) => {
    const firstOffset = lastOffset + 1
    lastOffset = Math.min(firstOffset + Math.max(0, Math.ceil(value)), LAST_OFFSET)
    const deliveryState = index % 2 === 0 ? RecordState.AVAILABLE : RecordState.ACKNOWLEDGED
    return { firstOffset, lastOffset, deliveryState, deliveryCount: revision }
  })
}

/** Undefined for an empty state, and for a later version. */
function decodeWindow(batches: readonly StateBatch[]): RateWindow | undefined {
  const numbers = batches.slice(0, -1).map(({ firstOffset, lastOffset }) => lastOffset - firstOffset)
  const [version, leaderEpoch, priorEpoch, unknownUntilMs, ...pairs] = numbers
  if (version !== VERSION) return undefined

  const starts: Starts[] = []
  for (let at = 0; at + 1 < pairs.length; at += 2) starts.push({ timeMs: pairs[at], count: pairs[at + 1] })
  return { leaderEpoch, priorEpoch, unknownUntilMs, starts }
}

export class RangeRateStore {
  readonly #store: ShareStateStore
  readonly #key: SharePartitionKey
  readonly #leaderEpoch: number
  /** Undefined until a read, and after a failed write. */
  #stateEpoch: number | undefined
  #revision = 0

  constructor(store: ShareStateStore, owner: Pick<Partition, 'topic' | 'topicId' | 'partition' | 'leaderEpoch'>) {
    this.#store = store
    this.#key = { groupId: GROUP_PREFIX + owner.topic, topicId: owner.topicId, partition: owner.partition }
    this.#leaderEpoch = owner.leaderEpoch
  }

  /** Also fences the earlier leaders. Resolves to undefined if it has failed. */
  async read({
    creates
  }: {
    readonly creates: boolean
  }): Promise<{ readonly window: RateWindow | undefined } | undefined> {
    let read = await this.#store.read(this.#key, this.#leaderEpoch)
    if (read.errorCode === ErrorCode.INVALID_REQUEST) {
      if (!creates) return { window: undefined }
      if (await this.#initialize(0)) read = await this.#store.read(this.#key, this.#leaderEpoch)
    }
    if (read.state === undefined) return undefined

    const { stateEpoch, batches } = read.state
    this.#stateEpoch = stateEpoch
    // A write that has timed out may still arrive, so its revision is not used again.
    this.#revision = Math.max(this.#revision, batches.at(0)?.deliveryCount ?? 0)
    return { window: decodeWindow(batches) }
  }

  /** Resolves to true when the window is replicated. */
  async write(window: RateWindow): Promise<boolean> {
    if (this.#stateEpoch === undefined) await this.read({ creates: true })
    let stateEpoch = this.#stateEpoch
    if (stateEpoch === undefined) return false

    this.#stateEpoch = undefined
    if (this.#revision >= REVISION_MAX) {
      if (!(await this.#initialize(++stateEpoch))) return false
      this.#revision = 0
    }

    const { errorCode } = await this.#store.write(this.#key, {
      stateEpoch,
      leaderEpoch: this.#leaderEpoch,
      startOffset: UNSET,
      deliveryCompleteCount: UNSET,
      batches: encodeWindow(window, ++this.#revision)
    })
    if (errorCode === ErrorCode.NONE) this.#stateEpoch = stateEpoch
    return errorCode === ErrorCode.NONE
  }

  /** A higher epoch empties the state. */
  async #initialize(stateEpoch: number): Promise<boolean> {
    return (await this.#store.initialize(this.#key, { stateEpoch, startOffset: UNSET })).errorCode === ErrorCode.NONE
  }
}
