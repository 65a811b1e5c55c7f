// Stores the rate window of one queue during one leader epoch, at the share coordinator of the queue's group
// (docs/internals/queue.md). The coordinator replicates it, fences former leaders, and deletes it with the topic.
// Calls must not overlap.
import type { SharePartitionKey, ShareStateStore } from '@odradek/coordinator'
import { decodeVersioned, encodeVersioned, RateWindow } from '@odradek/protocol'
import type { Partition } from '../../replica/partition.ts'
import { readRangeWindow } from './range-rate-window.ts'

const VERSION = 0

export class RateStore {
  readonly #store: ShareStateStore
  readonly #key: SharePartitionKey
  readonly #leaderEpoch: number
  #revision = 0

  constructor(store: ShareStateStore, owner: Pick<Partition, 'topic' | 'topicId' | 'partition' | 'leaderEpoch'>) {
    this.#store = store
    this.#key = { groupId: owner.topic, topicId: owner.topicId, partition: owner.partition }
    this.#leaderEpoch = owner.leaderEpoch
  }

  /** Call it before the first write. It also fences the earlier leaders. Resolves to undefined if it has failed. */
  async read(): Promise<{ readonly window: RateWindow | undefined } | undefined> {
    const readingOld = readRangeWindow(this.#store, this.#key, this.#leaderEpoch)
    const [old, { rate }] = await Promise.all([readingOld, this.#exchange(0, null)])
    if (old === undefined || rate === undefined) return undefined

    this.#revision = rate.revision

    // The window of a later version counts as missing.
    const window = rate.window?.readInt16BE(0) === VERSION ? decodeVersioned(RateWindow, rate.window).value : undefined
    // If both have the same epoch, a leader of 0.12 wrote the old format last, because a broker of 0.11 had registered.
    return window !== undefined && window.leaderEpoch > (old.window?.leaderEpoch ?? -1) ? { window } : old
  }

  /** Resolves to true when the window is replicated. */
  async write(window: RateWindow): Promise<boolean> {
    const { rate } = await this.#exchange(++this.#revision, encodeWindow(window))
    return rate !== undefined
  }

  #exchange(revision: number, window: Buffer | null) {
    return this.#store.exchangeRate(this.#key, { leaderEpoch: this.#leaderEpoch, revision, window })
  }
}

function encodeWindow(window: RateWindow): Buffer {
  const round = (timeMs: number) => Math.max(0, Math.ceil(timeMs))
  const starts = window.starts.map(({ timeMs, count }) => ({ timeMs: round(timeMs), count }))
  return encodeVersioned(RateWindow, { ...window, unknownUntilMs: round(window.unknownUntilMs), starts }, VERSION)
}
