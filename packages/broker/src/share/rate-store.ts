// Stores the rate window of one queue during one leader epoch, at the share coordinator of the queue's group
// (docs/internals/queue.md). The coordinator replicates it, fences former leaders, and deletes it with the topic.
//
// It writes a rate record if all brokers can read that, and otherwise the format of release 0.11. Within an epoch it only
// ever changes to the old format, so an old window of the current epoch is never stale. Calls must not overlap.
import type { SharePartitionKey, ShareStateStore } from '@odradek/coordinator'
import { decodeVersioned, encodeVersioned, RateWindow } from '@odradek/protocol'
import type { Partition } from '../replica/partition.ts'
import { RangeRateStore } from './range-rate-store.ts'

const VERSION = 0

export class RateStore {
  readonly #store: ShareStateStore
  readonly #ranges: RangeRateStore
  readonly #key: SharePartitionKey
  readonly #leaderEpoch: number
  readonly #isSupported: () => boolean
  #usesRecord = true
  #revision = 0

  /** `isSupported` returns whether all brokers read rate records. */
  constructor(
    store: ShareStateStore,
    owner: Pick<Partition, 'topic' | 'topicId' | 'partition' | 'leaderEpoch'>,
    isSupported: () => boolean
  ) {
    this.#store = store
    this.#ranges = new RangeRateStore(store, owner)
    this.#key = { groupId: owner.topic, topicId: owner.topicId, partition: owner.partition }
    this.#leaderEpoch = owner.leaderEpoch
    this.#isSupported = isSupported
  }

  /** Call it before the first write. It also fences the earlier leaders. Resolves to undefined if it has failed. */
  async read(): Promise<{ readonly window: RateWindow | undefined } | undefined> {
    this.#usesRecord &&= this.#isSupported()
    if (!this.#usesRecord) return this.#ranges.read({ creates: true })

    const [old, { rate }] = await Promise.all([this.#ranges.read({ creates: false }), this.#exchange(0, null)])
    if (old === undefined || rate === undefined) return undefined

    this.#revision = rate.revision
    // A broker can load a partition twice in one epoch.
    if (old.window?.leaderEpoch === this.#leaderEpoch) this.#usesRecord = false

    // The window of a later version counts as missing.
    const window = rate.window?.readInt16BE(0) === VERSION ? decodeVersioned(RateWindow, rate.window).value : undefined
    return window !== undefined && window.leaderEpoch > (old.window?.leaderEpoch ?? -1) ? { window } : old
  }

  /** Resolves to true when the window is replicated. */
  async write(window: RateWindow): Promise<boolean> {
    this.#usesRecord &&= this.#isSupported()
    if (!this.#usesRecord) return this.#ranges.write(window)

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
