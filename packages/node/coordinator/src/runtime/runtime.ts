// Runs log-replicated state machines: one shard for each partition of a record topic that this node leads. Handlers
// return records, only replay changes a shard, and responses are sent when the high watermark has passed the records
// (see PartitionCoordinator). Groups, transactions and share groups differ only in their shard and record serde.
// Responses are plain values if possible, otherwise promises that never reject: `fail` converts an error code to a
// response.

import type { MetadataDelta, MetadataImage } from '@odradek/metadata'
import { ErrorCode } from '@odradek/protocol'
import { exactBackoffMs } from '@odradek/world'
import type { EndTransactionMarker } from './end-transaction-marker.ts'
import type { LoadError } from './loader.ts'
import { createRuntimeMetrics } from './metrics.ts'
import type { RuntimeParts } from './partition-coordinator.ts'
import { PartitionCoordinator } from './partition-coordinator.ts'
import type { ProducerIdentity } from './pending-batch.ts'
import type { CoordinatorOperation, CoordinatorShard } from './shard.ts'

/** The first delay between attempts to load a partition. */
const RETRY_MS_MIN = 1_000
const RETRY_MS_MAX = 60_000

export class CoordinatorRuntime<Shard extends CoordinatorShard<Rec>, Rec> {
  readonly metrics = createRuntimeMetrics(() => Array.from(this.#partitions.values(), ({ state }): string => state))
  readonly #parts: RuntimeParts<Shard, Rec>
  readonly #partitions = new Map<number, PartitionCoordinator<Shard, Rec>>()

  constructor(parts: RuntimeParts<Shard, Rec>) {
    this.#parts = parts
  }

  /**
   * Called when this node leads the partition in `epoch`. A loading or active coordinator continues in the newer epoch,
   * because the leader kept its log and only its followers have changed. `onLoaded` is called only if this call starts
   * a load, when that load finishes.
   */
  load(partition: number, epoch: number, onLoaded?: (error?: LoadError) => void): void {
    const current = this.#partitions.get(partition)
    if (current !== undefined) {
      current.epoch = Math.max(current.epoch, epoch)
      if (current.state !== 'failed') return
      current.unload()
    }
    this.#start(partition, current?.epoch ?? epoch, 0, onLoaded)
  }

  /** Passes a new image to the loaded shards. */
  onMetadata(delta: MetadataDelta, image: MetadataImage): void {
    for (const coordinator of this.#partitions.values()) coordinator.onMetadata(delta, image)
  }

  #start(partition: number, epoch: number, failures: number, onLoaded?: (error?: LoadError) => void): void {
    const restart = (failuresNow: number): void => {
      if (this.#partitions.get(partition) === coordinator) this.#start(partition, coordinator.epoch, failuresNow)
    }
    const coordinator = new PartitionCoordinator(this.#parts, this.metrics, partition, epoch, () => restart(0))
    this.#partitions.set(partition, coordinator)
    coordinator.load((error) => {
      if (error !== undefined) {
        // A disk may recover, or a log may be truncated; until then its groups get NOT_COORDINATOR.
        const delayMs = exactBackoffMs({ initialMs: RETRY_MS_MIN, maxMs: RETRY_MS_MAX }, failures)
        coordinator.retry = this.#parts.world.timers.schedule(delayMs, () => restart(failures + 1))
      }
      onLoaded?.(error)
    })
  }

  /** This node no longer leads the partition, as of `epoch` (any epoch when it is absent). */
  unload(partition: number, epoch?: number): void {
    const current = this.#partitions.get(partition)
    if (current === undefined || (epoch !== undefined && current.epoch > epoch)) return
    this.#partitions.delete(partition)
    current.unload()
  }

  close(): void {
    for (const partition of [...this.#partitions.keys()]) this.unload(partition)
  }

  write<Response>(
    name: string,
    partition: number,
    operation: CoordinatorOperation<Shard, Response, Rec>,
    fail: (errorCode: number) => Response
  ): Response | Promise<Response> {
    const coordinator = this.#partitions.get(partition)
    if (coordinator === undefined) return fail(ErrorCode.NOT_COORDINATOR)
    return coordinator.availability === 0 ? coordinator.write(name, operation, fail) : fail(coordinator.availability)
  }

  /** The records belong to the producer's transaction and become valid with its marker. */
  writeTransactional<Response>(
    name: string,
    partition: number,
    producer: ProducerIdentity,
    operation: CoordinatorOperation<Shard, Response, Rec>,
    fail: (errorCode: number) => Response
  ): Response | Promise<Response> {
    const coordinator = this.#partitions.get(partition)
    if (coordinator === undefined) return fail(ErrorCode.NOT_COORDINATOR)
    return coordinator.availability === 0
      ? coordinator.write(name, operation, fail, producer)
      : fail(coordinator.availability)
  }

  completeTransaction(partition: number, marker: EndTransactionMarker): number | Promise<number> {
    const coordinator = this.#partitions.get(partition)
    if (coordinator === undefined) return ErrorCode.NOT_COORDINATOR
    if (coordinator.availability !== 0) return coordinator.availability
    return coordinator.completeTransaction(marker, ErrorCode.NONE as number, (errorCode) => errorCode)
  }

  /** Reads the shard as of the committed offset. */
  read<Response>(
    partition: number,
    operation: (shard: Shard, committedOffset: number) => Response,
    fail: (errorCode: number) => Response
  ): Response {
    const coordinator = this.#partitions.get(partition)
    if (coordinator === undefined) return fail(ErrorCode.NOT_COORDINATOR)
    return coordinator.availability === 0 ? coordinator.read(operation, fail) : fail(coordinator.availability)
  }

  /** The shards that are loaded. */
  shards(): Shard[] {
    return this.partitions().flatMap((partition) =>
      this.read<Shard[]>(
        partition,
        (shard) => [shard],
        () => []
      )
    )
  }

  /** Partitions that this node leads, loaded or not. */
  partitions(): number[] {
    return [...this.#partitions.keys()]
  }

  /** Returns NONE if the partition is being served, otherwise COORDINATOR_LOAD_IN_PROGRESS or NOT_COORDINATOR. */
  availability(partition: number): number {
    return this.#partitions.get(partition)?.availability ?? ErrorCode.NOT_COORDINATOR
  }
}
