// Finds and counts the records after a reader's offset. On a topic with delayed delivery most offsets may belong to
// control records, so a difference of offsets is not a lag. Counts are cached, and a repeated count reads only the
// batches that were appended since. All reads of one request share a deadline, and a later request resumes their work.
import { Semaphore } from '@odradek/base'
import { mayHaveDelayedRecords } from '@odradek/storage'
import { endsWithin, type World } from '@odradek/world'
import type { Partition } from '../../replica/partition.ts'
import { viewLog } from './log-view.ts'
import { type BlockCounts, countUnfinished, readBatches } from './unfinished-records.ts'

interface Counts {
  /** A follower may have truncated its log in another epoch. */
  readonly leaderEpoch: number
  /** By the reader's offset: the records between it and `endOffset`. */
  readonly byOffset: Map<number, { readonly endOffset: number; readonly count: number }>
  readonly blocks: BlockCounts
}

/** Below the time for which a scrape waits for another broker. */
export const UNREAD_READ_MS = 1500
const OFFSETS_MAX = 64
const BACKGROUND_COUNTS_MAX = 8
const WAITING_COUNTS_MAX = 50_000

export class UnreadRecords {
  readonly #world: World
  readonly #counts = new WeakMap<Partition, Counts>()
  /** The partitions with a read that has outlasted its deadline. A hanging disk must not collect more of them. */
  readonly #late = new WeakSet<Partition>()
  readonly #background = new Semaphore(() => BACKGROUND_COUNTS_MAX)
  readonly #pause: ReturnType<World['scheduler']['slices']>

  constructor(world: World) {
    this.#world = world
    this.#pause = world.scheduler.slices('metrics')
  }

  /** The deadline for the reads of a request that begins now. */
  get deadlineMs(): number {
    return this.#world.clock.monotonicMs() + UNREAD_READ_MS
  }

  /** Undefined on a topic without delayed delivery, or if the count has failed or is late. */
  async count(partition: Partition, { offset, deadlineMs }: Search): Promise<number | undefined> {
    const { log, leaderEpoch, highWatermark: endOffset } = partition
    if (!mayHaveDelayedRecords(log.config)) return undefined
    const from = Math.max(offset, log.logStartOffset)
    if (from >= endOffset) return 0

    let counts = this.#counts.get(partition)
    if (counts?.leaderEpoch !== leaderEpoch) {
      counts = { leaderEpoch, byOffset: new Map(), blocks: new Map() }
      this.#counts.set(partition, counts)
    }
    const { byOffset, blocks } = counts
    const known = byOffset.get(from) ?? { endOffset: from, count: 0 }
    if (known.endOffset >= endOffset) return known.count

    return await this.#read(partition, deadlineMs, async (view) => {
      const added = [{ firstOffset: known.endOffset, lastOffset: endOffset - 1, isAcquired: false, deliveryCount: 0 }]
      const { waiting } = await countUnfinished({ ...view, isCommitted: false }, added, blocks)
      const count = known.count + waiting
      if (byOffset.size >= OFFSETS_MAX) byOffset.clear()
      byOffset.set(from, { endOffset, count })
      return count
    })
  }

  /** For callers that start many counts without waiting for them. The deadline of each begins with its turn. */
  async countInBackground(partition: Partition, offset: number): Promise<number | undefined> {
    if (this.#background.waitingCount >= WAITING_COUNTS_MAX) return undefined
    return await this.#background.run(async () => {
      await this.#pause()
      return await this.count(partition, { offset, deadlineMs: this.deadlineMs })
    })
  }

  /** An offset in the first batch with committed records, or -1 without one. Undefined if the search is late. */
  async findFirst(partition: Partition, { offset, deadlineMs }: Search): Promise<number | undefined> {
    const { logStartOffset, lastStableOffset } = partition.log
    const firstOffset = Math.max(offset, logStartOffset)
    if (firstOffset >= lastStableOffset) return -1

    return await this.#read(partition, deadlineMs, async (view) => {
      const ranges = [{ firstOffset, lastOffset: lastStableOffset - 1 }]
      for await (const batches of readBatches({ ...view, isCommitted: true }, ranges)) {
        const first = batches.find(({ count, baseOffset }) => count > 0 && baseOffset < lastStableOffset)
        if (first !== undefined) return Math.max(firstOffset, first.baseOffset)
      }
      return -1
    })
  }

  async #read(
    partition: Partition,
    deadlineMs: number,
    read: (view: ReturnType<typeof viewLog>) => Promise<number>
  ): Promise<number | undefined> {
    const { clock, scheduler } = this.#world
    const leftMs = () => deadlineMs - clock.monotonicMs()
    if (leftMs() <= 0 || this.#late.has(partition)) return undefined

    const betweenSlices = scheduler.slices('offset lookups')
    const pause = async (): Promise<void> => {
      await betweenSlices()
      if (leftMs() <= 0) throw new Error('the deadline has passed')
    }
    const { log } = partition
    // Fetches report a log that cannot be read.
    const reading = Promise.resolve(log.writer.whenWritten(log.highWatermark))
      .then(() => read(viewLog(log, pause)))
      .catch(() => undefined)
    if (await endsWithin(this.#world, reading, leftMs())) return await reading

    this.#late.add(partition)
    void reading.then(() => this.#late.delete(partition))
    return undefined
  }
}

interface Search {
  readonly offset: number
  readonly deadlineMs: number
}
