// Reads the data on disk again at a low rate, and replaces damaged records by those of an in-sync replica
// (odradek.scrub.bytes.per.second). Without it a flipped bit in an old segment is only noticed by a consumer, when the other replicas may
// be gone.
//
// Logs are checked one after the other, each at most once a day. Damage that no other replica can repair is logged and left unchanged.

import { errorText } from '@odradek/base'
import { FetchRequest, FetchResponse } from '@odradek/protocol'
import {
  type Damage,
  findDamage,
  mendSegment,
  type SegmentPosition,
  scrubbable,
  segmentEndOffset
} from '@odradek/storage'
import type { TimerHandle } from '@odradek/world'
import { BrokerPeers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { nodeClientId } from '../cluster/node-client-id.ts'
import { COPY_AGAIN } from './fetch-failures.ts'
import type { Partition } from './partition.ts'
import type { ReplicaManager } from './replica-manager.ts'

const LOGGER = 'kafka.log.LogScrubber'
/** The delay after the start, when a node has more important work. */
const FIRST_MS = 600_000
const FETCH_BYTES = 1024 * 1024
/** The first version with topic ids, which any replica answers. */
const FETCH_VERSION_MIN = 13

type Segment = ReturnType<typeof scrubbable>[number]

export class Scrubber {
  readonly #cluster: ClusterView
  readonly #replicas: ReplicaManager
  readonly #peers: BrokerPeers
  #timer: TimerHandle | undefined
  #wake: (() => void) | undefined
  #isClosed = false

  constructor(cluster: ClusterView, replicas: ReplicaManager) {
    this.#replicas = replicas
    this.#cluster = cluster
    this.#peers = new BrokerPeers(cluster, nodeClientId(cluster.nodeId, 'scrubber'))
  }

  start(): void {
    this.#schedule(FIRST_MS)
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#wake?.()
    this.#peers.close()
  }

  #schedule(delayMs: number): void {
    const { timers, clock, logger } = this.#cluster.world
    this.#timer = timers.schedule(delayMs, async () => {
      const sinceMs = clock.monotonicMs()
      try {
        await this.scrub()
      } catch (error) {
        if (!this.#isClosed)
          logger.log('WARN', LOGGER, 'Some logs could not be checked; the next check is tomorrow', error)
      }
      if (!this.#isClosed)
        this.#schedule(
          Math.max(this.#cluster.config.get('odradek.scrub.interval.ms') - (clock.monotonicMs() - sinceMs), FIRST_MS)
        )
    })
  }

  /** Checks all logs once, at the rate of the settings; 0 turns it off. */
  async scrub(): Promise<void> {
    for (const partition of [...this.#replicas.partitions()])
      for (const segment of scrubbable(partition.log))
        if (this.#rate > 0 && !this.#isClosed) await this.#scrubSegment(partition, segment)
  }

  get #rate(): number {
    return this.#cluster.config.get('odradek.scrub.bytes.per.second')
  }

  async #scrubSegment(partition: Partition, segment: Segment): Promise<void> {
    const endOffset = segmentEndOffset(partition.log, segment)
    let next: SegmentPosition | undefined = { position: 0, offset: segment.baseOffset }
    while (next !== undefined) {
      const damage: Damage | undefined = await findDamage(segment, next, (bytes) => this.#pace(bytes), endOffset)
      if (damage === undefined || this.#isClosed) return
      next = await this.#repair(partition, segment, damage)
    }
  }

  /** The position after the damage; undefined when it could not be repaired. */
  async #repair(partition: Partition, segment: Segment, damage: Damage): Promise<SegmentPosition | undefined> {
    const { logger } = this.#cluster.world
    const where = ({ position, offset }: SegmentPosition) =>
      `${segment.file.path} is damaged at byte ${position}, offset ${offset}`
    const starts = damage.gap === undefined ? [damage] : [damage.gap, damage]
    // Gaps are normal in a compacted log.
    if (partition.log.config.isCompact) starts.reverse()
    for (const start of starts) {
      for (const id of partition.isr.filter((replica) => replica !== this.#cluster.nodeId)) {
        const next = await mendSegment(partition.log, segment, start, (offset) => this.#fetch(id, partition, offset))
        if (next === undefined) continue
        const bytes = next.position - start.position
        logger.log(
          'WARN',
          LOGGER,
          `${where(start)}: ${bytes} bytes were replaced with the records of broker ${id}. Check the disk`
        )
        return next
      }
    }
    const advice = `Check the disk; if other brokers have the partition, ${COPY_AGAIN}`
    logger.log('ERROR', LOGGER, `${where(damage)}, and no in-sync replica has matching records there. ${advice}`)
    return undefined
  }

  async #fetch(
    nodeId: number,
    { topic, topicId, partition }: Partition,
    fetchOffset: number
  ): Promise<Buffer | undefined> {
    const wanted = { partition, fetchOffset, partitionMaxBytes: FETCH_BYTES }
    const request = {
      maxWaitMs: 0,
      minBytes: 1,
      maxBytes: FETCH_BYTES,
      topics: [{ topic, topicId, partitions: [wanted] }]
    }
    try {
      const response = await this.#peers
        .get(nodeId)
        ?.request(FetchRequest, FetchResponse, request, { minVersion: FETCH_VERSION_MIN })
      return response?.responses[0]?.partitions[0]?.records ?? undefined
    } catch (error) {
      this.#cluster.world.logger.log(
        'INFO',
        LOGGER,
        `Broker ${nodeId} returned no records of ${topic}-${partition}: ${errorText(error)}`
      )
      return undefined
    }
  }

  /** Waits as long as the rate requires for this number of bytes. */
  #pace(bytes: number): Promise<void> {
    if (this.#isClosed) return Promise.resolve()
    return new Promise((resolve) => {
      const done = (): void => {
        timer.cancel()
        this.#wake = undefined
        resolve()
      }
      const timer = this.#cluster.world.timers.schedule((bytes / Math.max(this.#rate, 1)) * 1000, done)
      this.#wake = done
    })
  }
}
