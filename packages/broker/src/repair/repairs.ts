// Mends the logs in which the start, the scrubber, the cleaner or a reader has met damage, one at a time. The records
// come from tiered storage or by a consumer's Fetch from any other replica, so also from brokers of Apache Kafka.
//
// While a log awaits its repair, `DiskFailover` withdraws the replica. When no in-sync replica has the records either,
// it takes part again, so that the rest of the partition stays available. The attempts go on until a copy appears or
// the owner gives the records up (odradek.lost.records).

import { errorText, type OffsetSpan, SerialQueue } from '@odradek/base'
import {
  CommandSetting,
  ErrorCode,
  ExtensionValue,
  errorByCode,
  FetchRequest,
  FetchResponse,
  ReplicaId
} from '@odradek/protocol'
import {
  compareGaps,
  type DamagedRange,
  dropTornEnd,
  inspect,
  type PartitionLog,
  patchRange,
  type ReadCopy,
  repairLog,
  type Segment
} from '@odradek/storage'
import type { TimerHandle } from '@odradek/world'
import { BrokerPeers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { nodeClientId } from '../cluster/node-client-id.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'

export const SCRUB_LOGGER = 'kafka.log.LogScrubber'
const FETCH_BYTES = 1024 * 1024
/** As for replication. */
const FETCH_VERSION_MIN = 15
/** Any replica answers it, and Odradek's also for ClusterAction instead of Read. */
const REPLICA_STATE = { replicaId: ReplicaId.DEBUGGING, replicaEpoch: -1 }
/** With an epoch, Odradek's replicas also return the batches above their high watermark. */
const TORN_REPLICA_STATE = { ...REPLICA_STATE, replicaEpoch: ExtensionValue.UNCOMMITTED_TOO }
/** A partition may have no leader until its torn logs are decided. */
const TORN_RETRY_MS = 500
const RETRY_MS_MIN = 250
const RETRY_MS_MAX = 30_000
const NAMED_MAX = 10
/** The responses of a replica that has looked into its log. */
const VERDICTS: readonly number[] = [
  ErrorCode.NONE,
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE,
  ErrorCode.OFFSET_OUT_OF_RANGE
]

export interface DamagedRecords extends OffsetSpan {
  readonly topic: string
  readonly partition: number
  readonly hasNoCopy: boolean
}

/** The replicas that gave no verdict during one attempt, with the reason. They are not asked again in it. */
type Silent = Map<number, string>

/** The other brokers, as far as a repair needs them. */
export interface Peers {
  /** Undefined while that broker is unknown or fenced. */
  fetch(brokerId: number, request: FetchRequest): Promise<FetchResponse> | undefined
  close(): void
}

function connectPeers(cluster: ClusterView): Peers {
  const peers = new BrokerPeers(cluster, nodeClientId(cluster.nodeId, 'scrubber'))
  return {
    fetch: (id, request) =>
      peers.get(id)?.request(FetchRequest, FetchResponse, request, { minVersion: FETCH_VERSION_MIN }),
    close: () => peers.close()
  }
}

export class Repairs {
  repairedCount = 0
  readonly #cluster: ClusterView
  readonly #replicas: ReplicaManager
  readonly #onChanged: () => void
  readonly #peers: Peers
  readonly #rounds = new SerialQueue()
  /** The logs that need work, with the last complaint about each. */
  readonly #logs = new Map<PartitionLog, string>()
  /** Since when a torn log has waited for replicas that the controller can do without. */
  readonly #tornSinceMs = new WeakMap<PartitionLog, number>()
  #timer: TimerHandle | undefined
  #delayMs = RETRY_MS_MIN
  #isClosed = false

  constructor(cluster: ClusterView, replicas: ReplicaManager, onChanged: () => void, peers = connectPeers(cluster)) {
    this.#cluster = cluster
    this.#replicas = replicas
    this.#onChanged = onChanged
    this.#peers = peers
  }

  get damaged(): DamagedRecords[] {
    return [...this.#logs.keys()]
      .filter(({ isClosed }) => !isClosed)
      .flatMap((log) =>
        damagedSpans(log).map((span) => ({ ...log.topicPartition, ...span, hasNoCopy: log.damage.hasNoCopy }))
      )
  }

  add(log: PartitionLog): void {
    if (this.#logs.has(log)) return
    this.#logs.set(log, '')
    this.retryNow()
  }

  retryNow(): void {
    this.#delayMs = RETRY_MS_MIN
    this.#schedule()
  }

  /** Resolves after an attempt at each log. */
  runNow(): Promise<void> {
    return this.#rounds.run(async () => {
      for (const log of [...this.#logs.keys()])
        if (!this.#isClosed) await log.directory.untilStalled(this.#tryRepair(log))
      for (const partition of this.#withRemoteLosses()) await this.#giveUpRemote(partition)
      const isAnyTorn = this.#logs.keys().some(({ damage }) => damage.tornOffset !== undefined)
      this.#delayMs = Math.min(2 * this.#delayMs, isAnyTorn ? TORN_RETRY_MS : RETRY_MS_MAX)
      this.#schedule()
    })
  }

  /** Replaces batches whose leader epoch is wrong according to both the log's own list and another copy. */
  async correctEpochs(partition: Partition, segment: Segment, epochMismatches: readonly DamagedRange[]): Promise<void> {
    for (const range of epochMismatches) {
      if (!(await patchRange(partition.log, segment, range, this.#copies(partition, new Map())))) return
      this.#onRepaired(`${segment.file.path} had a damaged leader epoch at offset ${range.startOffset}`)
    }
  }

  /** Leaves the doubts while a replica is out of sync or gives no records. */
  async compareGaps(partition: Partition): Promise<void> {
    const { log, isr, replicas } = partition
    if (isr.length < replicas.length || log.damage.segments.length > 0) return
    const copies = this.#others(partition).map(
      (id): ReadCopy =>
        async (offset) => {
          const records = await this.#fetch(id, partition, offset, new Map())
          return records?.length ? records : Promise.reject(new Error(`broker ${id} has not returned offset ${offset}`))
        }
    )
    await compareGaps(log, copies).catch(() => undefined)
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#peers.close()
  }

  #schedule(): void {
    this.#timer?.cancel()
    if (!this.#isClosed && (this.#logs.size > 0 || this.#withRemoteLosses().length > 0))
      this.#timer = this.#cluster.world.timers.schedule(this.#delayMs, () => void this.runNow())
  }

  async #tryRepair(log: PartitionLog): Promise<void> {
    const partition = this.#replicas.get(log.topicPartition.topic, log.topicPartition.partition)
    try {
      if (partition?.log === log && log.status === 'open' && !log.directory.isStalled) await this.#repair(partition)
    } catch (error) {
      if (log.status === 'open')
        this.#logErrorOnce(log, `${log.path} is damaged, and its repair is tried again: ${errorText(error)}`)
    }
    if (partition?.log === log && partition.leaderId === this.#cluster.nodeId && !partition.isLeader && !log.isClosed)
      partition.takeLateRole()
    if (log.damage.ranges.length === 0) log.damage.hasNoCopy = false
    if (log.isClosed || log.directory.isOffline || log.damage.segments.length === 0) this.#logs.delete(log)
    this.#onChanged()
  }

  async #repair(partition: Partition): Promise<void> {
    const { log } = partition
    const { damage } = log
    for (const segment of damage.segments) if (segment.isSuspect) await inspect(log, segment)
    if (damage.segments.length === 0) return
    const before = damagedSpans(log)
    const silent: Silent = new Map()
    const givenUp = this.#givenUp(log)
    this.#onChanged()
    let refusal = ''
    const onHoleInCopy = (): void => {
      refusal = ' The copy of another replica is not used, because it lacks records that are intact here.'
    }
    await repairLog(log, { copies: this.#copies(partition, silent), givenUp, onHoleInCopy }).catch((error: unknown) => {
      // A follower can do without room for a repair, because it copies its end again.
      if (damage.tornOffset === undefined || partition.leaderId < 0 || partition.isr.includes(this.#cluster.nodeId))
        throw error
    })
    if (damage.tornOffset !== undefined) return this.#endTorn(partition, damage.tornOffset, silent)
    const what = `${log.path} ${before.length === 0 ? 'had damaged files' : `was damaged at offsets ${spansText(before)}`}`
    if (damage.segments.length === 0)
      this.#onRepaired(
        givenUp.length === 0 ? what : `${what}, of which odradek.lost.records has given up ${spansText(givenUp)}`
      )
    else if (damage.ranges.length > 0) this.#onUnrepaired(partition, silent, refusal)
  }

  async #endTorn(partition: Partition, offset: number, silent: Silent): Promise<void> {
    const { log } = partition
    if (this.#isClosed || this.#waitsFor(partition, silent)) return
    const message = `${log.path} ends at offset ${offset} after recovery: the next batch is torn, and no replica has replaced it`
    this.#cluster.world.logger.log('WARN', SCRUB_LOGGER, message)
    await dropTornEnd(log)
  }

  /** A torn log waits for the same replicas as an election, so that it delays none for long. */
  #waitsFor({ log, topic, partition, leaderId }: Partition, silent: Silent): boolean {
    const { image, nodeId, config, world } = this.#cluster
    if (leaderId >= 0 && leaderId !== nodeId) return silent.has(leaderId)
    const { isr = [], elr = [], lastKnownElr = [] } = image.partition(topic, partition) ?? {}
    const nowMs = world.clock.monotonicMs()
    const isRequired =
      leaderId < 0 && [...isr, ...elr, ...lastKnownElr].some((id) => silent.has(id) && image.brokers.has(id))
    const sinceMs = isRequired ? nowMs : (this.#tornSinceMs.get(log) ?? nowMs)
    this.#tornSinceMs.set(log, sinceMs)
    return isRequired || (silent.size > 0 && nowMs - sinceMs < config.get('odradek.unclean.recovery.timeout.ms'))
  }

  #withRemoteLosses(): Partition[] {
    if (this.#cluster.config.get(CommandSetting.GIVE_UP).length === 0) return []
    return [...this.#replicas.partitions()].filter(
      ({ log }) => log.remote !== undefined && this.#givenUp(log).length > 0
    )
  }

  async #giveUpRemote(partition: Partition): Promise<void> {
    const { log } = partition
    // The local records of a replica are the newest ones.
    const isElsewhere = async ({ endOffset }: OffsetSpan): Promise<boolean> => {
      for (const id of this.#others(partition))
        if ((await this.#fetch(id, partition, endOffset - 1, new Map()))?.length) return true
      return false
    }
    await log.remote?.giveUp(this.#givenUp(log), isElsewhere).catch((error: unknown) => {
      const message = `The lost remote offsets of ${log.name} are not given up yet: ${errorText(error)}`
      if (!this.#isClosed) this.#cluster.world.logger.log('WARN', SCRUB_LOGGER, message)
    })
  }

  #onRepaired(what: string): void {
    this.repairedCount++
    this.#cluster.world.logger.log('WARN', SCRUB_LOGGER, `${what}, and is repaired. Check the disk`)
  }

  #onUnrepaired({ log, isr, replicas }: Partition, silent: Silent, refusal: string): void {
    const spans = damagedSpans(log)
    const what = `${log.path} is damaged at offsets ${spansText(spans)}, which cannot be read here`
    const reasons =
      Array.from(silent, ([id, reason]) => ` Broker ${id} may have them, but ${reason}.`).join('') + refusal
    log.damage.askedReplicas = replicas.filter((id) => !silent.has(id))
    log.damage.hasNoCopy ||= !isr.some((id) => silent.has(id))
    if (!log.damage.hasNoCopy) {
      this.#logErrorOnce(log, `${what} until they are repaired.${reasons}`)
      return
    }
    const names = spans
      .slice(0, NAMED_MAX)
      .map(({ startOffset, endOffset }) => `${log.name}:${startOffset}-${endOffset - 1}`)
    const remedy = `If you have the segment, stop the node and put it back. To continue without them: odradek doctor --give-up ${names.join(',')}`
    this.#logErrorOnce(log, `${what}, and no in-sync replica has them.${reasons} ${remedy}`)
  }

  #logErrorOnce(log: PartitionLog, message: string): void {
    if (this.#isClosed || this.#logs.get(log) === message) return
    this.#logs.set(log, message)
    this.#cluster.world.logger.log('ERROR', SCRUB_LOGGER, message)
  }

  #givenUp(log: PartitionLog): OffsetSpan[] {
    return this.#cluster.config.get(CommandSetting.GIVE_UP).flatMap((entry) => {
      const [, name, first, last] = /^(.+):(\d+)-(\d+)$/.exec(entry) ?? []
      return name === log.name ? [{ startOffset: Number(first), endOffset: Number(last) + 1 }] : []
    })
  }

  /** In-sync replicas come first. The leader epochs show whether another one has the same records. */
  #copies(partition: Partition, silent: Silent): ReadCopy[] {
    const { log } = partition
    const others = this.#others(partition)
    const remote: ReadCopy = async (offset) => log.remote?.readCopy(offset).catch(() => undefined)
    const ofReplicas = others.map((id) => this.#copyOn(id, partition, silent))
    // The metadata of the store may have no leader before the torn logs are decided.
    return log.damage.tornOffset === undefined ? [...ofReplicas, remote] : ofReplicas
  }

  #others({ isr, replicas }: Partition): number[] {
    return [...new Set([...isr, ...replicas])].filter((id) => id !== this.#cluster.nodeId)
  }

  #copyOn(nodeId: number, partition: Partition, silent: Silent): ReadCopy {
    let wasRead = false
    return async (offset) => {
      const records = await this.#fetch(nodeId, partition, offset, silent)
      // The next copy may have dropped the tombstones and markers for the records that this one has given.
      if (wasRead && silent.has(nodeId) && partition.log.damage.isCompacted)
        throw new Error(`broker ${nodeId} ${silent.get(nodeId)}`)
      wasRead ||= records !== undefined && records.length > 0
      return records
    }
  }

  async #fetch(
    nodeId: number,
    { topic, topicId, partition, log }: Partition,
    fetchOffset: number,
    silent: Silent
  ): Promise<Buffer | undefined> {
    if (this.#isClosed) throw new Error('the broker stops')
    if (silent.has(nodeId)) return undefined
    const partitions = [{ partition, fetchOffset, partitionMaxBytes: FETCH_BYTES }]
    const request = {
      replicaState: log.damage.tornOffset === undefined ? REPLICA_STATE : TORN_REPLICA_STATE,
      maxWaitMs: 0,
      minBytes: 1,
      maxBytes: FETCH_BYTES,
      topics: [{ topic, topicId, partitions }]
    }
    try {
      const response = await this.#peers.fetch(nodeId, FetchRequest.create(request))
      const found = response?.responses[0]?.partitions[0]
      if (found !== undefined && VERDICTS.includes(found.errorCode)) return found.records ?? undefined
      silent.set(nodeId, found === undefined ? 'is not running' : refusalText(found.errorCode, topic))
    } catch {
      silent.set(nodeId, 'does not respond')
    }
    return undefined
  }
}

function refusalText(errorCode: number, topic: string): string {
  return errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
    ? `refuses them until this broker's principal has Read on the topic ${topic}`
    : `responds with ${errorByCode(errorCode).name}`
}

function damagedSpans({ damage, logStartOffset }: PartitionLog): OffsetSpan[] {
  return damage.ranges.map(({ startOffset, endOffset }) => ({
    startOffset: Math.max(startOffset, logStartOffset),
    endOffset
  }))
}

function spansText(spans: readonly OffsetSpan[]): string {
  const named = spans.slice(0, NAMED_MAX).map(({ startOffset, endOffset }) => `${startOffset} to ${endOffset - 1}`)
  return named.join(', ') + (spans.length > NAMED_MAX ? ` and in ${spans.length - NAMED_MAX} more places` : '')
}
