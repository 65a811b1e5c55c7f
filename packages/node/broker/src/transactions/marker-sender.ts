// Sends the markers of a decided transaction to the leaders of its partitions, here or on other brokers, until each
// partition has one. Deleted partitions need none.

import type { MarkerWriter, TransactionMarker, TransactionPartitions } from '@odradek/coordinator'
import { ErrorCode, type Input, WriteTxnMarkersRequest, WriteTxnMarkersResponse } from '@odradek/protocol'
import { backoffMs, sleep } from '@odradek/world'
import type { Peers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { RequestBatches } from '../cluster/request-batches.ts'

/** Writes to a partition that this broker leads; resolves to an error code. */
type WriteMarker = (marker: TransactionMarker, topic: string, partition: number) => Promise<number>

interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

const BACKOFF = { initialMs: 20, maxMs: 1_000 }

export class MarkerSender implements MarkerWriter {
  /** The number of markers that wait for a partition without a leader. */
  leaderless = 0
  readonly #cluster: ClusterView
  readonly #writeLocally: WriteMarker
  readonly #batches: RequestBatches<
    Input<WriteTxnMarkersRequest['markers'][number]>,
    WriteTxnMarkersResponse | undefined
  >

  constructor(cluster: ClusterView, peers: Peers, writeLocally: WriteMarker) {
    this.#writeLocally = writeLocally
    this.#cluster = cluster
    this.#batches = new RequestBatches({
      key: ({ producerId }) => producerId,
      send: async (nodeId, markers) =>
        peers.get(nodeId)?.request(WriteTxnMarkersRequest, WriteTxnMarkersResponse, { markers })
    })
  }

  /** The brokers that did not answer their last request. */
  get unanswered(): ReadonlySet<number> {
    return this.#batches.unanswered
  }

  async write(marker: TransactionMarker, partitions: TransactionPartitions, isWanted: () => boolean): Promise<void> {
    let missing = Array.from(partitions, ([topic, indexes]) =>
      indexes.map((partition) => ({ topic, partition }))
    ).flat()
    for (let failures = 0; isWanted(); failures++) {
      missing = await this.#writeOnce(marker, missing)
      if (missing.length === 0) return
      const waiting = Number(
        missing.some(({ topic, partition }) => this.#cluster.image.partition(topic, partition)?.leader === -1)
      )
      this.leaderless += waiting
      await sleep(this.#cluster.world, backoffMs(BACKOFF, failures, this.#cluster.world))
      this.leaderless -= waiting
    }
  }

  /** Resolves to the partitions without a marker. */
  async #writeOnce(marker: TransactionMarker, partitions: readonly TopicPartition[]): Promise<TopicPartition[]> {
    const { image, nodeId } = this.#cluster
    const existing = partitions.filter(({ topic, partition }) => image.partition(topic, partition) !== undefined)
    const byLeader = Map.groupBy(existing, ({ topic, partition }) => image.partition(topic, partition)?.leader ?? -1)
    const missing = await Promise.all(
      Array.from(byLeader, ([leader, group]) =>
        leader === nodeId ? this.#writeHere(marker, group) : this.#send(marker, leader, group)
      )
    )
    return missing.flat()
  }

  async #writeHere(marker: TransactionMarker, partitions: readonly TopicPartition[]): Promise<TopicPartition[]> {
    const codes = await Promise.all(
      partitions.map(({ topic, partition }) => this.#writeLocally(marker, topic, partition))
    )
    return partitions.filter((_, index) => !isWritten(codes[index]))
  }

  async #send(
    marker: TransactionMarker,
    leader: number,
    partitions: readonly TopicPartition[]
  ): Promise<readonly TopicPartition[]> {
    const { producerId, producerEpoch, isCommit: transactionResult, coordinatorEpoch, transactionVersion } = marker
    const topics = Array.from(
      Map.groupBy(partitions, ({ topic }) => topic),
      ([name, group]) => ({ name, partitionIndexes: group.map(({ partition }) => partition) })
    )
    const entry = { producerId, producerEpoch, transactionResult, coordinatorEpoch, transactionVersion, topics }
    const response = await this.#batches.send(leader, entry)

    const written = new Set<string>()
    for (const { topics } of response?.markers.filter((result) => result.producerId === producerId) ?? []) {
      for (const { name, partitions: results } of topics) {
        for (const { partitionIndex, errorCode } of results) {
          if (isWritten(errorCode)) written.add(`${name}-${partitionIndex}`)
        }
      }
    }
    return partitions.filter(({ topic, partition }) => !written.has(`${topic}-${partition}`))
  }
}

/**
 * False when the marker must be sent again; a producer with a newer epoch has no open transaction of the old one in the
 * partition.
 */
function isWritten(errorCode: number): boolean {
  return errorCode === ErrorCode.NONE || errorCode === ErrorCode.INVALID_PRODUCER_EPOCH
}
