// The lag of all groups, read with a few batched requests. Trends and stalls are detected by comparing two
// samples.
import { topicPartitionKey } from '@odradek/base'
import type { GroupListing } from '@odradek/client'
import { BRIEFLY } from '../briefly.ts'
import { findStalls, WATCH_MS } from '../checkup/progress.ts'
import { listUncommitted, type Uncommitted } from '../checkup/uncommitted.ts'
import type { Clients, Partition } from './clients.ts'
import { listGroupOffsets, type OnOmitted, type PartitionOffset, readLags, skipDeleted } from './groups.ts'

export interface GroupLag extends GroupListing {
  /** Undefined without offsets, or when a partition does not respond. */
  readonly lag: number | undefined
  readonly hasOffsets: boolean
  /** The partitions with old records but no committed offset. They are not part of `lag`. */
  readonly uncommitted: readonly Uncommitted[]
  /** A lower bound on the age of the oldest unread record, by its timestamp. 0 means less than a minute. */
  readonly ageMs: number
  /** Undefined for the first sample. */
  readonly trend: 'rising' | 'falling' | 'steady' | undefined
  /**
   * The partitions in which a record has waited for 5 minutes and the offset does not advance, although the group has
   * members.
   */
  readonly stuck: readonly string[]
  /** Set if `stuck` rests only on two samples, because the brokers do not report progress. */
  readonly isOnlyWatched?: true
}

/** Looking up the offsets at fixed ages serves all groups at once. Looking up timestamps needs a request per group. */
const AGES_MS = [1, 5, 15, 60, 360, 1440, 7 * 1440].map((minutes) => minutes * 60_000)
const TREND_MS = 6000

interface LagSample {
  readonly atMs: number
  /** The lag of each group. */
  readonly groups: ReadonlyMap<string, number | undefined>
}

export class LagWatch {
  /** The latest sample that is at least TREND_MS old, and a newer one. */
  #older: LagSample | undefined
  #newer: LagSample | undefined
  /** When each position that can only be watched was first seen. */
  #seenAtMs = new Map<string, number>()

  async read(clients: Clients, onOmitted?: OnOmitted): Promise<GroupLag[]> {
    const groups = await listGroupOffsets(clients.admin, { includeProgress: true, onOmitted })
    const [{ ends, lagAt }, uncommitted] = await Promise.all([
      readLags(
        clients.admin,
        groups.flatMap(({ offsets }) => offsets),
        BRIEFLY
      ),
      listUncommitted(clients, groups).then((found) => Map.groupBy(found, ({ groupId }) => groupId))
    ])
    const lagIn = (one: PartitionOffset): number => lagAt(one) ?? Number.NaN
    // A lag of 1 is often just a transaction marker.
    const lagging = groups.flatMap(({ offsets }, at) =>
      offsets.filter((one) => lagIn(one) > 1).map((one) => ({ ...one, at, end: ends.get(topicPartitionKey(one)) }))
    )
    const waiting = Map.groupBy(await skipDeleted(clients.admin, lagging, BRIEFLY), ({ at }) => at)
    const behind = groups.map((_, at) => waiting.get(at) ?? [])
    const nowMs = clients.world.clock.now()
    const young = await Promise.all(
      AGES_MS.map((ageMs) => offsetsAt(clients, behind.flat(), { timestamp: nowMs - ageMs }))
    )
    const age = (one: Partition & { offset: number }): number =>
      AGES_MS.findLast((_, index) => {
        const offset = young[index].get(topicPartitionKey(one))
        return offset !== undefined && (offset < 0 || offset > one.offset)
      }) ?? 0
    const positions = groups.flatMap(({ groupId, groupState, type }, at) =>
      groupState === 'Empty'
        ? []
        : behind[at].map((one) => ({ ...one, groupId, shareGroupId: type === 'share' ? groupId : undefined }))
    )
    const stalls = await findStalls(clients, positions, BRIEFLY)
    const [stuck, watched] = [stalls.stuck, this.#keepUnmoved(stalls.unknown, clients.world.clock.monotonicMs())].map(
      (some) => Map.groupBy(some, ({ groupId }) => groupId)
    )
    const lags = groups.map(({ offsets }) =>
      offsets.reduce((sum, one) => sum + lagIn(one), offsets.length === 0 ? Number.NaN : 0)
    )
    const sample = new Map(groups.map(({ groupId }, at) => [groupId, Number.isNaN(lags[at]) ? undefined : lags[at]]))
    const earlier = this.#remember({ atMs: clients.world.clock.monotonicMs(), groups: sample })
    return groups.map(({ offsets, ...group }, at) => {
      const lag = sample.get(group.groupId)
      const before = earlier?.groups.get(group.groupId)
      const known = stuck.get(group.groupId)
      const unmoved = watched.get(group.groupId) ?? []
      return {
        ...group,
        lag,
        hasOffsets: offsets.length > 0,
        uncommitted: uncommitted.get(group.groupId) ?? [],
        ageMs: behind[at].reduce((most, one) => Math.max(most, age(one)), 0),
        trend:
          lag === undefined || before === undefined
            ? undefined
            : lag > before
              ? 'rising'
              : lag < before
                ? 'falling'
                : 'steady',
        stuck: (known ?? unmoved).map(topicPartitionKey),
        ...(known === undefined && unmoved.length > 0 && { isOnlyWatched: true })
      }
    })
  }

  #keepUnmoved<T extends PartitionOffset & { readonly groupId: string }>(positions: readonly T[], nowMs: number): T[] {
    const keyOf = (one: T): string => `${topicPartitionKey(one)} ${one.offset} ${one.groupId}`
    const seenAtMs = (one: T): number => this.#seenAtMs.get(keyOf(one)) ?? nowMs
    this.#seenAtMs = new Map(positions.map((one) => [keyOf(one), seenAtMs(one)]))
    return positions.filter((one) => nowMs - seenAtMs(one) >= WATCH_MS)
  }

  #remember(sample: LagSample): LagSample | undefined {
    if (this.#newer === undefined || sample.atMs - this.#newer.atMs >= TREND_MS) {
      this.#older = this.#newer
      this.#newer = sample
    }
    return this.#older
  }
}

async function offsetsAt(
  { admin }: Clients,
  partitions: readonly Partition[],
  spec: { timestamp: number }
): Promise<Map<string, number>> {
  const wanted = new Map(
    partitions.map(({ topic, partition }) => [topicPartitionKey({ topic, partition }), { topic, partition, spec }])
  )
  const { values } = await admin.listOffsets([...wanted.values()], BRIEFLY).outcomes()
  return new Map(Array.from(values, ([key, { offset }]) => [key, offset]))
}
