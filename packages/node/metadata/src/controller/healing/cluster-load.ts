// Builds the planner's input from the metadata and the brokers' load reports. A broker's load is the sum over the
// replicas that the metadata assigns to it, with running moves counted as finished, so a stale report cannot cause the
// same move twice.
import { partitionKey, topicPartitionKey } from '@odradek/base'
import { type BalancedBroker, type BalancedPartition, countMachines, type Disk, isOverfilled } from '@odradek/placement'
import type { Steps } from '@odradek/world'
import { without } from '../../events/cluster-event.ts'
import { hasOnlineDirectory, hasUncordonedDirectory, isActive } from '../../image/cluster.ts'
import type { MetadataImage, TopicImage } from '../../image/metadata-image.ts'
import { DIRECTORY_UNASSIGNED, isReassigning, NO_LEADER, replicaDirectory } from '../../image/partition-registration.ts'
import { type PartitionAt, partitionsWhere } from '../leadership.ts'
import { type MeasuredLoad, REPORT_INTERVAL_MS, REST_MS, type ReceivedReport, SHEDDING_MS } from './load-reports.ts'

/** The maximum number of concurrent replica copies to one broker. */
export const SLOTS = 4
/** Without healing, a move waits this long for its destination. */
const DESTINATION_WAIT_MS = 900_000
export const STALL_MS = 300_000
const REPORT_AGE_MAX_MS = 6 * REPORT_INTERVAL_MS
/** If a larger share of the machines is missing, a network failure is the more likely cause. */
const MISSING_SHARE_MAX = 0.4

export interface PartitionLoad extends BalancedPartition {
  readonly at: PartitionAt
  leaving: readonly number[]
  barred: readonly number[]
  /** The reasons why the replicas are leaving, as sentence fragments for the log. */
  causes: readonly string[]
  /** True if a disk has no room for one of the partition's running copies. */
  isOverfilling: boolean
}

/**
 * What this controller has observed so far. A new controller starts without observations, which only makes it wait
 * longer.
 */
export class Observations {
  readonly missingSinceMs = new Map<string, number>()
  readonly traffic = new Map<string, MeasuredLoad>()
  /** The sizes of partitions that move. The last report of a new replica may be from the middle of its copy. */
  readonly sizes = new Map<string, { readonly bytes: number; readonly atMs: number }>()
  readonly movedAtMs = new Map<string, number>()
  readonly shedAtMs = new Map<number, number>()
  readonly progress = new Map<string, { readonly bytesLeft: number; readonly atMs: number }>()
}

interface ClusterLoadOptions {
  readonly image: MetadataImage
  readonly now: number
  /** Infinity while healing is off. */
  readonly healAfterMs: number
  readonly reports: ReadonlyMap<number, ReceivedReport>
  readonly before: Observations
  /** Healing and balancing are off, so only the topics that grow may change. */
  readonly onlyGrows: boolean
  /** The number of replicas towards which a topic grows, or 0. */
  findWanted(topic: TopicImage): number
  /** False if a topic may grow without the reports that show whether it fits. */
  needsSize(topic: TopicImage): boolean
}

const NONE: readonly never[] = []

export class ClusterLoad {
  readonly partitions: PartitionLoad[] = []
  /** The partitions with leaving replicas, by name. */
  readonly troubled = new Map<string, PartitionLoad>()
  readonly observed = new Observations()
  /** Inactive brokers that hold replicas. */
  readonly missing = new Set<number>()
  readonly leaderless: string[] = []
  /**
   * Partitions whose brokers send no load reports, such as Apache Kafka brokers. Those brokers would always look empty.
   */
  readonly unmeasured: string[] = []
  readonly stalled: string[] = []
  readonly copies: { readonly of: PartitionLoad; readonly brokerId: number; readonly bytesLeft: number }[] = []
  /** A partition is ready for another replica. */
  isGrowing = false
  readonly #options: ClusterLoadOptions
  readonly #reports: ReadonlyMap<number, ReceivedReport>
  readonly #disks = new Map<number, { -readonly [Key in keyof Disk]: Disk[Key] }[]>()

  constructor(options: ClusterLoadOptions) {
    const { reports, now, before } = options
    this.#options = options
    this.#reports = new Map([...reports].filter(([, { atMs }]) => now - atMs <= REPORT_AGE_MAX_MS))
    for (const [id, { disks }] of this.#reports)
      this.#disks.set(
        id,
        disks.map((disk) => ({ ...disk }))
      )
    for (const [id, atMs] of before.shedAtMs) {
      if (now - atMs < SHEDDING_MS) this.observed.shedAtMs.set(id, atMs)
    }
  }

  *read(): Steps {
    const { image, findWanted } = this.#options
    const unreported = [...image.brokers.values()].filter((one) => isActive(one) && !this.#reports.has(one.id))
    const unmeasuredIds = unreported.map(({ id }) => id)
    for (const topic of image.topics()) {
      const topicId = Buffer.from(topic.id, 'base64url')
      const wanted = findWanted(topic)
      for (const at of partitionsWhere(image, () => true, [topic])) {
        const partitionLoad = this.#readPartition(at, topicId)
        if (at.partition.replicas.length < wanted) this.#grow(partitionLoad, topicId, unmeasuredIds)
        this.partitions.push(partitionLoad)
        if (this.partitions.length % 128 === 0) yield
      }
    }

    for (const { of, brokerId, bytesLeft } of this.copies) {
      const disk = this.#disk(of.at, brokerId)
      if (disk === undefined || bytesLeft === 0 || !isOverfilled(disk, bytesLeft)) continue
      of.isOverfilling = true
      this.#leave(of, brokerId, `the disk of broker ${brokerId} has no room for the rest of the copy`)
    }
  }

  get isOutage(): boolean {
    const missing = Array.from(this.missing, (id) => ({ id }))
    const active = [...this.#options.image.brokers.values()].filter(isActive)
    const all = countMachines([...active, ...missing])
    const gone = all - countMachines(active)
    return gone > 1 && gone > all * MISSING_SHARE_MAX
  }

  brokers(): BalancedBroker[] {
    const copies = Map.groupBy(this.copies, ({ brokerId }) => brokerId)
    return Array.from(this.#options.image.brokers.values(), (broker) => {
      const { id, rack, cordonedDirectories } = broker
      const isClosed = !isActive(broker) || !hasUncordonedDirectory(broker)
      const online = this.#disks.get(id)?.filter((disk) => hasOnlineDirectory(broker, disk.id))
      return {
        id,
        rack: rack ?? undefined,
        disks: online?.filter((disk) => isClosed || !cordonedDirectories?.includes(disk.id)),
        isClosed,
        isShedding: this.observed.shedAtMs.has(id),
        slots: SLOTS - (copies.get(id)?.length ?? 0)
      }
    })
  }

  #readPartition(at: PartitionAt, topicId: Buffer): PartitionLoad {
    const { now, before } = this.#options
    const { replicas, isr, leader, removingReplicas } = at.partition
    const key = partitionKey(at.topic.id, at.partitionId)
    const loads = replicas.map((id) => this.#reports.get(id)?.replica(topicId, at.partitionId))
    const traffic = loads.find((load) => load !== undefined && load.writeRate >= 0) ?? before.traffic.get(key)
    if (traffic !== undefined && traffic.writeRate + traffic.readRate > 0) this.observed.traffic.set(key, traffic)
    const movedAtMs = before.movedAtMs.get(key) ?? -Infinity
    const isResting = now - movedAtMs < REST_MS
    if (isResting) this.observed.movedAtMs.set(key, movedAtMs)
    for (const id of removingReplicas) this.observed.shedAtMs.set(id, now)

    const isSettled = leader !== NO_LEADER && isr.length === replicas.length && !isReassigning(at.partition)
    const partitionLoad: PartitionLoad = {
      at,
      topic: at.topic.name,
      partition: at.partitionId,
      replicas: removingReplicas.length === 0 ? replicas : without(replicas, removingReplicas),
      bytes: this.#size(at, key, loads),
      writeRate: traffic?.writeRate,
      readRate: traffic?.readRate,
      inSync: isr.length,
      barred: removingReplicas.length === 0 ? NONE : without(removingReplicas, isr),
      isPinned: isResting || !isSettled || !loads.some(Boolean),
      maySpread: isSettled,
      leaving: NONE,
      causes: NONE,
      isOverfilling: false,
      isGrowing: false
    }
    for (const [index, id] of replicas.entries()) this.#readReplica(partitionLoad, id, loads[index])
    return partitionLoad
  }

  /** A partition gets one replica at a time, when its size and the space of the destination are known. */
  #grow(partitionLoad: PartitionLoad, topicId: Buffer, unmeasuredIds: readonly number[]): void {
    const { topic, partitionId, partition } = partitionLoad.at
    if (partition.leader === NO_LEADER || isReassigning(partition) || partitionLoad.leaving.length > 0) return

    if (this.#options.needsSize(topic)) {
      if (this.#reports.get(partition.leader)?.replica(topicId, partitionId) === undefined) return
      partitionLoad.barred = unmeasuredIds
    }
    Object.assign(partitionLoad, { isGrowing: true, isPinned: true, maySpread: false })
    this.isGrowing = true
  }

  #size(
    { topic, partitionId, partition }: PartitionAt,
    key: string,
    loads: readonly (MeasuredLoad | undefined)[]
  ): number {
    const { now, before } = this.#options
    const bytes = Math.max(0, ...loads.map((load) => load?.bytes ?? 0))
    if (!partition.replicas.some((id) => this.#reports.has(id))) this.unmeasured.push(`${topic.name}-${partitionId}`)
    const known = isReassigning(partition) && bytes > 0 ? { bytes, atMs: now } : before.sizes.get(key)
    if (known === undefined || now - known.atMs > SHEDDING_MS) return bytes
    this.observed.sizes.set(key, known)
    return Math.max(bytes, known.bytes)
  }

  #readReplica(partitionLoad: PartitionLoad, id: number, load: MeasuredLoad | undefined): void {
    const { image, now, before } = this.#options
    const { at, bytes } = partitionLoad
    const { isr, leader, addingReplicas } = at.partition
    const broker = image.brokers.get(id)
    const directory = replicaDirectory(at.partition, id) ?? DIRECTORY_UNASSIGNED
    if (!isActive(broker)) {
      this.missing.add(id)
      this.#onMissing(partitionLoad, id, { key: `${id}`, what: `broker ${id}` })
      return
    }
    if (!hasOnlineDirectory(broker, directory)) {
      this.#onMissing(partitionLoad, id, {
        key: `${id} ${topicPartitionKey(partitionLoad)}`,
        what: `a log directory of broker ${id}`
      })
      return
    }
    // A copy may have ended since the broker's last report, which then shows too much space.
    const bytesLeft = bytes - (load?.bytes ?? 0)
    const disk = bytesLeft > 0 ? this.#disk(at, id) : undefined
    if (disk !== undefined) disk.freeBytes -= bytesLeft
    if (!addingReplicas.includes(id) || isr.includes(id) || leader === NO_LEADER) return
    const key = `${topicPartitionKey(partitionLoad)} to broker ${id}`
    const last = before.progress.get(key)
    const progress =
      last === undefined || load === undefined || bytesLeft < last.bytesLeft ? { bytesLeft, atMs: now } : last
    this.observed.progress.set(key, progress)
    if (now - progress.atMs >= STALL_MS) this.stalled.push(key)
    this.copies.push({ of: partitionLoad, brokerId: id, bytesLeft })
  }

  #onMissing(partitionLoad: PartitionLoad, id: number, { key, what }: { key: string; what: string }): void {
    const { now, before, healAfterMs } = this.#options
    const { leader, isr, addingReplicas } = partitionLoad.at.partition
    const sinceMs = before.missingSinceMs.get(key) ?? now
    this.observed.missingSinceMs.set(key, sinceMs)
    const waitMs = healAfterMs === Infinity && addingReplicas.includes(id) ? DESTINATION_WAIT_MS : healAfterMs
    if (now - sinceMs < waitMs) return
    // Without a leader there is nothing to copy from, and the missing replica may be the only one with all records.
    if (leader === NO_LEADER) this.leaderless.push(topicPartitionKey(partitionLoad))
    else if (!isr.includes(id) && partitionLoad.replicas.includes(id))
      this.#leave(partitionLoad, id, `${what} has been missing for ${Math.round((now - sinceMs) / 1000)} s`)
  }

  #leave(partitionLoad: PartitionLoad, id: number, cause: string): void {
    const { onlyGrows, findWanted } = this.#options
    const { topic, partition } = partitionLoad.at
    if (onlyGrows && (findWanted(topic) === 0 || partition.removingReplicas.length > 0)) return

    partitionLoad.leaving = [...partitionLoad.leaving, id]
    partitionLoad.causes = [...partitionLoad.causes, cause]
    this.troubled.set(topicPartitionKey(partitionLoad), partitionLoad)
  }

  #disk({ partition }: PartitionAt, brokerId: number) {
    const disks = this.#disks.get(brokerId)
    return disks?.length === 1 ? disks[0] : disks?.find(({ id }) => id === replicaDirectory(partition, brokerId))
  }
}
