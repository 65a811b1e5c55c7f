// Implements a coordinator's log on top of this broker's replicas of the coordinator's internal topic.
import type {
  CoordinatorAppendResult,
  CoordinatorLog,
  CoordinatorLogOffsets,
  CoordinatorReadResult
} from '@odradek/coordinator'
import { ErrorCode } from '@odradek/protocol'
import { RecordsLoan } from '@odradek/storage'
import type { World } from '@odradek/world'
import { countAppend } from '../instruments/traffic.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'

type Listener = Parameters<CoordinatorLog['listen']>[1]

const NOTHING: readonly Buffer[] = []
/** Coordinators reuse no buffers, so a log without readers needs no copy of their batches. */
const ENDLESS_LOAN = new RecordsLoan(() => undefined)

export class ReplicatedLog implements CoordinatorLog {
  readonly #world: World
  readonly #replicas: ReplicaManager
  readonly #topic: string

  constructor(options: { world: World; replicas: ReplicaManager; topic: string }) {
    this.#world = options.world
    this.#replicas = options.replicas
    this.#topic = options.topic
  }

  append(partition: number, batch: Buffer, leaderEpoch: number): CoordinatorAppendResult {
    const replica = this.#replicas.get(this.#topic, partition)
    if (replica === undefined || replica.leaderEpoch !== leaderEpoch)
      return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, baseOffset: -1 }
    const errorCode = replica.checkLeader()
    if (errorCode !== ErrorCode.NONE) return { errorCode, baseOffset: -1 }
    if (replica.isUnderMinIsr) return { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, baseOffset: -1 }
    const result = replica.append(batch, { origin: 'coordinator', now: this.#world.clock.now(), loan: ENDLESS_LOAN })
    countAppend(this.#replicas, this.#topic, result, batch.length)
    return result
  }

  read(partition: number, offset: number, maxBytes: number): CoordinatorReadResult | Promise<CoordinatorReadResult> {
    const replica = this.#replicas.get(this.#topic, partition)
    if (replica?.isLeader !== true) return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, buffers: NOTHING }
    const { log } = replica
    // A read stops at the last written record, which the loader would mistake for the end of the log.
    if (log.state.writtenOffset < log.logEndOffset)
      return log.writer.whenWritten(log.logEndOffset).then(() => this.read(partition, offset, maxBytes))
    return log.read(offset, { maxBytes, minOneBatch: true, checksCrcs: true })
  }

  offsets(partition: number): CoordinatorLogOffsets | undefined {
    const replica = this.#replicas.get(this.#topic, partition)
    if (replica?.isLeader !== true) return undefined
    const { logStartOffset, logEndOffset, highWatermark } = replica.log
    return { logStartOffset, logEndOffset, highWatermark }
  }

  maxBatchBytes(partition: number): number {
    return this.#replicas.get(this.#topic, partition)?.log.config.maxMessageBytes ?? 0
  }

  listen(partition: number, listener: Listener): () => void {
    return this.#replicas.get(this.#topic, partition)?.listen(listener) ?? (() => undefined)
  }
}
