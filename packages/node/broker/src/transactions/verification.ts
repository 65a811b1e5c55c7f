// KIP-890: before a transaction's first batch is appended to a partition, the transaction coordinator confirms that the
// partition belongs to the transaction, or adds it for producers that leave this to the broker. Otherwise a late
// Produce request could open a hanging transaction.
//
// The coordinator's response is valid until a marker ends the transaction in the partition, and a guard tracks that
// period. The previous transaction's marker may arrive during the verification, because a producer continues as soon as
// a transaction's outcome is decided.
import type { TransactionCoordinator, TransactionPartitions, TransactionWrite } from '@odradek/coordinator'
import { AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, ErrorCode, type Input } from '@odradek/protocol'
import type { TimeRecorder } from '@odradek/transport'
import type { Peers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { TRANSACTION_STATE_TOPIC } from '../cluster/internal-topics.ts'
import { RequestBatches } from '../cluster/request-batches.ts'
import type { Partition } from '../replica/partition.ts'
import type { RequestContext } from '../request/handler.ts'

/** One request that waits for the coordinator's response about one partition. */
export interface Guard extends GuardedProducer {
  readonly partition: Partition
  readonly leaderEpoch: number
  readonly sequence: number
  /** The highest producer epoch of the markers that have come meanwhile; -1 without one. */
  markerEpoch: number
}

export interface GuardedProducer {
  readonly producerId: number
  readonly producerEpoch: number
  /**
   * The broker adds partitions for the producer. From that version on, the end of a transaction raises the producer's
   * epoch.
   */
  readonly adds: boolean
}

type Verdict = (topic: string, partition: number) => number

export interface VerificationRequest extends Omit<TransactionWrite, 'partitions'> {
  readonly partitions: readonly Partition[]
  /** The coordinator adds the partitions that are not part of the transaction. */
  readonly adds: boolean
}

type LocalCoordinator = Pick<TransactionCoordinator, 'partitionFor' | 'addPartitions' | 'verifyPartitions'>

export class TransactionVerification {
  /** The number of partitions for which a coordinator has not confirmed the transaction. */
  failures = 0
  /** Gets the duration of each verification. */
  times: TimeRecorder | undefined
  readonly #cluster: ClusterView
  readonly #coordinator: LocalCoordinator
  readonly #peers: Peers
  readonly #batches: RequestBatches<
    Input<AddPartitionsToTxnRequest['transactions'][number]>,
    AddPartitionsToTxnResponse | undefined
  >
  readonly #guards = new WeakMap<Partition, Map<number, Set<Guard>>>()

  constructor(cluster: ClusterView, peers: Peers, coordinator: LocalCoordinator) {
    this.#coordinator = coordinator
    this.#cluster = cluster
    this.#peers = peers
    this.#batches = new RequestBatches({
      key: ({ transactionalId }) => transactionalId,
      send: async (nodeId, transactions) =>
        peers.get(nodeId)?.request(AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, { transactions })
    })
  }

  /** The brokers that did not answer their last request. */
  get unanswered(): ReadonlySet<number> {
    return this.#batches.unanswered
  }

  /** False while the producer's transaction is open in the partition: it has been verified. */
  isNeeded(partition: Partition, { producerId, producerEpoch, adds }: GuardedProducer): boolean {
    // The setting disables only the verification. A partition that is not added would never get its marker.
    if (!adds && !this.#cluster.config.get('transaction.partition.verification.enable')) return false
    const entry = partition.log.state.producers.entry(producerId)
    return !(entry !== undefined && entry.currentTxnFirstOffset >= 0 && entry.producerEpoch === producerEpoch)
  }

  begin(partition: Partition, producer: GuardedProducer, sequence: number): Guard {
    const byProducer = this.#guards.get(partition) ?? new Map<number, Set<Guard>>()
    const guards = byProducer.get(producer.producerId) ?? new Set()
    const guard = { ...producer, partition, leaderEpoch: partition.leaderEpoch, sequence, markerEpoch: -1 }
    this.#guards.set(partition, byProducer.set(producer.producerId, guards.add(guard)))
    return guard
  }

  /** NONE while the coordinator's response is valid. */
  checkGuard({ partition, leaderEpoch, producerEpoch, markerEpoch, adds }: Guard): number {
    // Kafka Streams recovers from a fenced epoch, and stops after INVALID_TXN_STATE.
    if (markerEpoch > producerEpoch) return ErrorCode.PRODUCER_FENCED
    if (markerEpoch === producerEpoch && !adds) return ErrorCode.INVALID_TXN_STATE
    // Another leader may have taken the marker meanwhile.
    return partition.leaderEpoch === leaderEpoch ? ErrorCode.NONE : ErrorCode.COORDINATOR_NOT_AVAILABLE
  }

  /**
   * The lowest sequence number among the producer's requests that await verification. The log must not accept a later
   * batch first.
   */
  lowestSequence({ partition, producerId, producerEpoch, sequence }: Guard): number {
    let lowest = sequence
    for (const other of this.#guards.get(partition)?.get(producerId) ?? []) {
      if (other.producerEpoch === producerEpoch) lowest = Math.min(lowest, other.sequence)
    }
    return lowest
  }

  /** Call this once the batch has been appended or rejected. */
  end(guard: Guard): void {
    const byProducer = this.#guards.get(guard.partition)
    const guards = byProducer?.get(guard.producerId)
    if (guards?.delete(guard) === true && guards.size === 0) byProducer?.delete(guard.producerId)
  }

  onMarker(partition: Partition, producerId: number, producerEpoch: number): void {
    for (const guard of this.#guards.get(partition)?.get(producerId) ?? [])
      guard.markerEpoch = Math.max(guard.markerEpoch, producerEpoch)
  }

  /** Asks the coordinator of the transactional id; the outcome is an error code for each partition. */
  async verify(request: VerificationRequest, context: Pick<RequestContext, 'isAbandoned'>): Promise<Verdict> {
    const { clock } = this.#cluster.world
    const startMs = clock.monotonicMs()
    const verdict = await this.#verify(request, context)
    this.times?.record(clock.monotonicMs() - startMs, clock.monotonicMs())
    for (const { topic, partition } of request.partitions) {
      if (verdict(topic, partition) !== ErrorCode.NONE) this.failures++
    }
    return verdict
  }

  async #verify(request: VerificationRequest, context: Pick<RequestContext, 'isAbandoned'>): Promise<Verdict> {
    const { image, nodeId } = this.#cluster
    const { adds, ...write } = request
    const partitions: TransactionPartitions = new Map(
      Array.from(
        Map.groupBy(request.partitions, ({ topic }) => topic),
        ([topic, group]) => [topic, group.map(({ partition }) => partition)]
      )
    )

    const coordinator = this.#coordinator
    const leader =
      image.partition(TRANSACTION_STATE_TOPIC, coordinator.partitionFor(write.transactionalId))?.leader ?? -1
    if (leader !== nodeId) return this.#ask(leader, { ...write, partitions }, adds)
    if (!adds) return coordinator.verifyPartitions(context, { ...write, partitions })
    const errorCode = await coordinator.addPartitions(context, { ...write, partitions })
    return () => errorCode
  }

  async #ask(leader: number, write: TransactionWrite, adds: boolean): Promise<Verdict> {
    if (this.#peers.get(leader) === undefined) return () => ErrorCode.COORDINATOR_NOT_AVAILABLE

    const { transactionalId, producerId, producerEpoch } = write
    const topics = Array.from(write.partitions, ([name, partitions]) => ({ name, partitions: [...partitions] }))
    const entry = { transactionalId, producerId, producerEpoch, verifyOnly: !adds, topics }
    const response = await this.#batches.send(leader, entry)

    if (response === undefined) return () => ErrorCode.NETWORK_EXCEPTION
    // This broker lacks the permission, not the producer.
    if (response.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return () => ErrorCode.INVALID_TXN_STATE
    if (response.errorCode !== ErrorCode.NONE) return () => response.errorCode

    const codes = new Map<string, number>()
    const results = response.resultsByTransaction.filter((result) => result.transactionalId === transactionalId)
    for (const { topicResults } of results) {
      for (const { name, resultsByPartition } of topicResults) {
        for (const { partitionIndex, partitionErrorCode } of resultsByPartition)
          codes.set(`${name}-${partitionIndex}`, partitionErrorCode)
      }
    }
    return (topic, partition) => codes.get(`${topic}-${partition}`) ?? ErrorCode.UNKNOWN_SERVER_ERROR
  }
}
