// Removes and damages objects of the store and the segments of one broker, always leaving one good copy of each record.
import type { Prng, Uuid } from '@odradek/base'
import { iterateBatches } from '@odradek/protocol'
import { indexTypes, type RemoteSegment } from '@odradek/remote'
import { SimulatedStore } from '@odradek/remote/sim'
import type { PartitionLog } from '@odradek/storage'
import type { Timers } from '@odradek/world'
import { matchingEnd } from '../../packages/node/broker/src/remote/metadata/lineage.ts'
import type { SimCluster } from '../cluster/sim-cluster.ts'

/** The simulated store has no checksums of its own, so its bits flip where the CRC of the last batch covers them. */
const LAST_BATCH_BYTES_MIN = 50

export class RottingStore extends SimulatedStore {
  /** The spoiled copies, each with the broker that had all its records then, and the end of its readable batches. */
  readonly spoiled = new Map<
    Uuid,
    { readonly segment: RemoteSegment; readonly keeperId: number; readonly intactEnd: number }
  >()
  /**
   * The copies that each process has begun to read back. Nothing could save records that go between that read and its
   * deletion.
   */
  readonly #read = new WeakMap<Timers, Set<Uuid>>()

  override connect(timers: Timers) {
    const read = new Set<Uuid>()
    this.#read.set(timers, read)
    return { ...super.connect(timers), forget: ({ segmentId }: RemoteSegment) => void read.add(segmentId) }
  }

  /** Prefers copies whose records the fewest replicas still have. */
  spoilOne(cluster: SimCluster, random: Prng, badDiskId: number): void {
    const keeps = (id: number, segment: RemoteSegment): boolean => {
      const { isUp, node } = cluster.brokers[id - 1]
      const log = isUp && id !== badDiskId ? cluster.replica(id)?.log : undefined
      if (log?.status !== 'open' || this.#read.get(node.world.timers)?.has(segment.segmentId)) return false
      const end = Math.min(durableEnd(log), matchingEnd(segment, log.state, segment.startOffset))
      return log.localLogStartOffset <= segment.startOffset && end > segment.endOffset
    }
    const [chosen] = [...this.segments.values()]
      .filter(({ segment: { segmentId } }) => this.isWhole(segmentId) && !this.spoiled.has(segmentId))
      .map((stored) => ({ ...stored, keepers: cluster.brokers.filter(({ id }) => keeps(id, stored.segment)) }))
      .filter(({ keepers }) => keepers.length > 0)
      .sort((a, b) => a.keepers.length - b.keepers.length)
    if (chosen === undefined) return
    const { segment, parts, keepers } = chosen
    const bytes = parts.get('log') as Buffer
    random.pick<() => unknown>([
      () => this.segments.delete(segment.segmentId),
      () => parts.delete(random.pick(['log', ...indexTypes.filter((type) => type !== 'transaction')] as const)),
      () => parts.set('log', bytes.subarray(0, random.below(bytes.length))),
      () => (bytes[bytes.length - 1 - random.below(LAST_BATCH_BYTES_MIN)] ^= 1 << random.below(8))
    ])()
    const left = iterateBatches((this.isWhole(segment.segmentId) && parts.get('log')) || Buffer.alloc(0))
    const intactEnd = left.findLast((batch) => batch.isValid())?.nextOffset ?? 0
    const keeperId = random.pick(keepers).id
    this.spoiled.set(segment.segmentId, { segment, keeperId, intactEnd })
    note(cluster, `the copy of ${segment.startOffset} to ${segment.endOffset}, which broker ${keeperId} has`)
  }
}

/** SIM_LOG shows it between the lines of the nodes. */
const note = ({ sim }: SimCluster, what: string): void =>
  sim.node('admin').world.logger.log('INFO', 'rot', `Spoiled ${what}`)

const durableEnd = ({ state }: PartitionLog): number => Math.min(state.syncedOffset, state.highWatermark)

/** Spoils a closed segment of broker `id` that all replicas have synced. */
export function spoilSegment(cluster: SimCluster, random: Prng, { id, topic }: { id: number; topic: string }): void {
  const logs = cluster.brokers.map(({ isUp, server }) => (isUp ? server?.replicas.get(topic, 0)?.log : undefined))
  const end = Math.min(...logs.map((log) => (log?.status === 'open' ? durableEnd(log) : -1)))
  const state = logs[id - 1]?.state
  const closed = state?.segments.slice(0, -1).filter((_, index) => state.segmentEnd(index) <= end) ?? []
  if (closed.length === 0) return
  const { storage } = cluster.brokers[id - 1].node
  const { path } = random.pick(closed).file
  const size = storage.image.find(path) === undefined ? 0 : storage.peek(path).length
  if (size === 0) return
  note(cluster, `${path} of broker ${id}`)
  random.pick([
    () => storage.flipBit(path, random.below(size), random.below(8)),
    () => storage.truncate(path, random.pick([0, random.below(size)])),
    () => storage.image.unlink(path)
  ])()
}
