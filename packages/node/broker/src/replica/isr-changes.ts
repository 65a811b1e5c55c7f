// Asks the controller to change the in-sync replicas (AlterPartition). Changes that arrive during a request are sent
// together in the next one. Only one request is in progress, so that the controller gets the changes in order.
// In Apache Kafka: AlterPartitionManager, for ISR expansion and ISR shrink.
import type { Uuid } from '@odradek/base'
import type { MetadataNode } from '@odradek/metadata'
import { AlterPartitionRequest, type AlterPartitionResponse, ErrorCode, errorByCode } from '@odradek/protocol'
import type { TimerHandle, World } from '@odradek/world'
import type { IsrChange, IsrDecision, Partition } from './partition.ts'
import type { ReplicaEvents } from './replica-events.ts'

/** The number of added and removed in-sync replicas of partitions that this broker leads. */
export interface IsrCounts {
  expands: number
  shrinks: number
  /** Changes that the controller has refused. */
  failures: number
}

export interface IsrChangesOptions {
  readonly world: World
  readonly metadata: Pick<MetadataNode, 'call'>
  readonly nodeId: number
  readonly brokerEpoch: () => number
  readonly counts: IsrCounts
  readonly events: Pick<ReplicaEvents, 'write'>
}

const LOGGER = 'kafka.server.AlterPartitionManager'
const RETRY_MS = 50

/**
 * Errors that are not retried, because the controller has decided differently or the partition's state has changed. A
 * metadata update follows.
 */
const SETTLED_BY_METADATA: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.INVALID_UPDATE_VERSION,
  ErrorCode.INVALID_REQUEST,
  ErrorCode.NEW_LEADER_ELECTED
])
const WITHDRAWN: ReadonlySet<number> = new Set([ErrorCode.INELIGIBLE_REPLICA, ErrorCode.OPERATION_NOT_ATTEMPTED])

export class IsrChanges {
  readonly #options: IsrChangesOptions
  #waiting = new Map<Partition, IsrChange>()
  #timer: TimerHandle | undefined
  #isSending = false
  readonly #counts: IsrCounts
  /** The log lines of the changes, which are written when the controller has agreed. */
  readonly #lines = new WeakMap<IsrChange, { readonly isShrink: boolean; readonly message: string }>()
  /** The reason why the last request failed, which is logged once. */
  #failure: string | undefined
  #isClosed = false

  constructor(options: IsrChangesOptions) {
    this.#options = options
    this.#counts = options.counts
  }

  request(partition: Partition, change: IsrChange, cause: string): void {
    const isShrink = change.isr.length < partition.isr.length
    const isr = `from ${partition.isr} to ${change.isr.map(({ brokerId }) => brokerId)}`
    const message = `${isShrink ? 'Shrinking' : 'Expanding'} the ISR of ${partition.log.name} ${isr}: ${cause}`
    this.#lines.set(change, { isShrink, message })
    this.#waiting.set(partition, change)
    this.#schedule(0)
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #schedule(delayMs: number): void {
    if (this.#isClosed || this.#isSending || this.#timer !== undefined) return
    this.#timer = this.#options.world.timers.schedule(delayMs, () => {
      this.#timer = undefined
      void this.#send()
    })
  }

  async #send(): Promise<void> {
    const { metadata, nodeId, brokerEpoch } = this.#options
    const sent = this.#waiting
    this.#waiting = new Map()
    this.#isSending = true

    let isDone = false
    try {
      const request = { brokerId: nodeId, brokerEpoch: brokerEpoch(), topics: byTopic(sent) }
      const response = await metadata.call('alterPartition', AlterPartitionRequest.create(request))
      isDone = response.errorCode === ErrorCode.NONE
      if (isDone) this.#settle(sent, response)
      else this.#onFailed(errorByCode(response.errorCode).name)
    } catch (error) {
      this.#onFailed(String(error))
    }

    if (isDone) this.#failure = undefined
    this.#isSending = false
    if (!isDone) {
      for (const [partition, change] of sent) this.#retry(partition, change)
    }

    const isRepeating = sent.entries().some(([partition, change]) => this.#waiting.get(partition) === change)
    if (this.#waiting.size > 0) this.#schedule(isRepeating ? RETRY_MS : 0)
  }

  #settle(sent: ReadonlyMap<Partition, IsrChange>, response: AlterPartitionResponse): void {
    const results = new Map<string, AlterPartitionResponse['topics'][number]['partitions'][number]>()
    for (const { topicId, partitions } of response.topics) {
      for (const result of partitions) results.set(`${topicId}-${result.partitionIndex}`, result)
    }
    for (const [partition, change] of sent) {
      const result = results.get(`${partition.topicId}-${partition.partition}`)
      if (result === undefined) this.#retry(partition, change)
      else if (result.errorCode === ErrorCode.NONE) this.#onDecided(partition, change, result)
      else this.#onRefused(partition, change, result.errorCode)
    }
  }

  #onDecided(partition: Partition, change: IsrChange, decision: IsrDecision): void {
    partition.onIsrDecided(change, decision)
    const line = this.#lines.get(change)
    if (line === undefined) return
    this.#counts[line.isShrink ? 'shrinks' : 'expands']++
    this.#options.events.write(line.isShrink ? 'isrShrunk' : 'isrExpanded', line.message)
  }

  #onRefused(partition: Partition, change: IsrChange, errorCode: number): void {
    this.#counts.failures++
    const what = `[${partition.topic}-${partition.partition}] in-sync replicas ${change.isr.map(({ brokerId }) => brokerId).join(',')}`
    this.#options.events.write('isrRefused', `${what} were refused: ${errorByCode(errorCode).name}`)
    if (WITHDRAWN.has(errorCode)) partition.onIsrRefused(change)
    else if (!SETTLED_BY_METADATA.has(errorCode)) this.#retry(partition, change)
  }

  /** Retries the change if the partition still needs it. */
  #retry(partition: Partition, change: IsrChange): void {
    if (partition.wantsIsr(change) && !this.#waiting.has(partition)) this.#waiting.set(partition, change)
  }

  #onFailed(reason: string): void {
    if (reason === this.#failure || this.#isClosed) return
    this.#failure = reason
    const message = `Changes of in-sync replicas are sent again until the controller accepts them: ${reason}`
    this.#options.world.logger.log('WARN', LOGGER, message)
  }
}

function byTopic(changes: ReadonlyMap<Partition, IsrChange>) {
  const topics = new Map<
    Uuid,
    { partitionIndex: number; leaderEpoch: number; partitionEpoch: number; newIsrWithEpochs: IsrChange['isr'] }[]
  >()
  for (const [{ topicId, partition }, { isr, leaderEpoch, partitionEpoch }] of changes) {
    const partitions = topics.getOrInsert(topicId, [])
    partitions.push({ partitionIndex: partition, leaderEpoch, partitionEpoch, newIsrWithEpochs: isr })
  }
  return Array.from(topics, ([topicId, partitions]) => ({ topicId, partitions }))
}
