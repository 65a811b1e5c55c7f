// Replays an Odradek or Apache Kafka metadata log, and describes its history as human-readable events.
import { decodeControlRecords, type RecordBatch } from '@odradek/protocol'
import { decodeSnapshot, type SnapshotId } from '@odradek/raft'
import { ImageChain } from '../image/image-chain.ts'
import { MetadataImage } from '../image/metadata-image.ts'
import { decodeMetadataBatch, imageFromSnapshot } from '../metadata-loader.ts'
import { type ClusterEvent, info } from './cluster-event.ts'
import { deltaEvents } from './delta-events.ts'

export interface DatedEvent extends ClusterEvent {
  readonly timestampMs: number
  /** The last offset of the decision in the metadata log. */
  readonly offset: number
}

export class ClusterHistory {
  readonly #chain: ImageChain
  #voters = ''

  /** Without a snapshot the log must begin at offset 0. */
  constructor(snapshot?: { readonly id: SnapshotId; readonly bytes: Buffer }) {
    let image = MetadataImage.EMPTY
    if (snapshot !== undefined) {
      const { records, lastContainedLogTimestamp } = decodeSnapshot(snapshot.bytes, 'the snapshot')
      image = imageFromSnapshot(records, snapshot.id, lastContainedLogTimestamp)
    }
    this.#chain = new ImageChain(image)
  }

  /** The offset of the next batch. */
  get nextOffset(): number {
    return this.#chain.newest.provenance.offset + 1
  }

  /** Call this with batches in log order. Batches that the snapshot already contains are skipped. */
  replay(batch: RecordBatch): DatedEvent[] {
    if (batch.lastOffset < this.nextOffset) return []
    this.#chain.append(decodeMetadataBatch(batch))
    const events = this.#chain.commit(batch.nextOffset).flatMap(({ delta, image }) => deltaEvents(delta, image))
    return [...(batch.isControl ? this.#quorumEvents(batch) : []), ...events].map((event) => ({
      timestampMs: batch.maxTimestamp,
      offset: batch.lastOffset,
      ...event
    }))
  }

  *#quorumEvents(batch: RecordBatch): Iterable<ClusterEvent> {
    for (const { record } of decodeControlRecords(batch)) {
      if (record.type === 'LEADER_CHANGE')
        yield info(
          'controller-elected',
          `Controller ${record.value.leaderId} leads the quorum in epoch ${batch.partitionLeaderEpoch}`
        )
      if (record.type !== 'KRAFT_VOTERS') continue
      const voters = record.value.voters
        .map(({ voterId, endpoints: [endpoint] }) => `${voterId}@${endpoint?.host}:${endpoint?.port}`)
        .join()
      if (voters !== this.#voters) yield info('voters-changed', `The voters of the quorum are ${voters}`)
      this.#voters = voters
    }
  }
}
