// Repairs the logs in which startup, the scrubber, the cleaner or a reader has found corruption. Logs are repaired one
// at a time, with records from other copies (replica-copies.ts). docs/internals/repair.md describes the model.
//
// While a log awaits repair, `DiskFailover` withdraws the replica. If no in-sync replica has the records either, the
// replica rejoins, so that the rest of the partition stays available. Repair is retried until a copy appears or the
// user gives up on the records (`odradek.lost.records`).

import { errorText, type OffsetSpan, SerialQueue } from '@odradek/base'
import { CommandSetting, type RemovalReport } from '@odradek/protocol'
import {
  compareGaps,
  type DamagedRange,
  describeSource,
  inspect,
  judgeCopy,
  NO_REMOVALS,
  NO_SUCCESSORS,
  type PartitionLog,
  patchRange,
  type ReadCopy,
  repairLog,
  repairWithoutTornTail,
  type Segment
} from '@odradek/storage'
import type { TimerHandle } from '@odradek/world'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { connectPeers, type Peers, ReplicaCopies } from './replica-copies.ts'

export const SCRUB_LOGGER = 'kafka.log.LogScrubber'
/** A partition may have no leader until its torn logs are decided. */
const TORN_RETRY_MS = 500
const RETRY_MS_MIN = 250
const RETRY_MS_MAX = 30_000
/** A log message lists at most this many ranges. */
const NAMED_MAX = 10

export interface DamagedRecords extends OffsetSpan {
  readonly topic: string
  readonly partition: number
  readonly hasNoCopy: boolean
}

/** The replicas that have not said whether they have the records, by id, with the reason. */
type Silent = ReplicaCopies['silent']

export class Repairs {
  repairedCount = 0
  readonly #cluster: ClusterView
  readonly #replicas: ReplicaManager
  readonly #onChanged: () => void
  readonly #peers: Peers
  readonly #rounds = new SerialQueue()
  /** The logs that need work, with the last error that was logged about each. */
  readonly #logs = new Map<PartitionLog, string>()
  /** When each torn log started waiting for replicas that an election does not require. */
  readonly #tornSinceMs = new WeakMap<PartitionLog, number>()
  #timer: TimerHandle | undefined
  #delayMs = RETRY_MS_MIN
  readonly #closing = new AbortController()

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

  /** Resolves after one repair attempt for each log. */
  runNow(): Promise<void> {
    return this.#rounds.run(async () => {
      for (const log of [...this.#logs.keys()]) {
        if (!this.#isClosed) await log.directory.untilStalled(this.#tryRepair(log))
      }
      for (const partition of this.#withRemoteLosses()) await this.#giveUpRemote(partition)

      const isAnyTorn = this.#logs.keys().some(({ damage }) => damage.health === 'torn')
      this.#delayMs = Math.min(2 * this.#delayMs, isAnyTorn ? TORN_RETRY_MS : RETRY_MS_MAX)
      this.#schedule()
    })
  }

  /** Replaces batches whose leader epoch is wrong according to both the log's own list and another copy. */
  async correctEpochs(partition: Partition, segment: Segment, epochMismatches: readonly DamagedRange[]): Promise<void> {
    for (const range of epochMismatches) {
      const result = await patchRange(partition.log, segment, range, this.#openCopies(partition).list())
      if (result !== 'patched') return
      this.#onRepaired(`${segment.file.path} had a damaged leader epoch at offset ${range.startOffset}`)
    }
  }

  /** Verifies the inherited gaps of a log, unless it is damaged, or a replica is out of sync or gives no records. */
  async compareGaps(partition: Partition): Promise<void> {
    const { log, isr, replicas } = partition
    if (isr.length < replicas.length || log.damage.health !== 'intact') return

    const others = this.#openCopies(partition)
    const copies = others.otherReplicas.map(
      (id): ReadCopy =>
        async (offset) => {
          const records = await others.fetch(id, offset)
          if (!records?.length) throw new Error(`broker ${id} has not returned offset ${offset}`)
          return records
        }
    )
    await compareGaps(log, copies).catch(() => undefined)
  }

  close(): void {
    this.#closing.abort()
    this.#timer?.cancel()
    this.#peers.close()
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted
  }

  #schedule(): void {
    this.#timer?.cancel()
    if (this.#isClosed) return

    const hasWork = this.#logs.size > 0 || this.#withRemoteLosses().length > 0
    if (hasWork) this.#timer = this.#cluster.world.timers.schedule(this.#delayMs, () => void this.runNow())
  }

  /**
   * Makes one repair attempt for one log. Logs a failure, and stops tracking the log once it needs no more attempts.
   */
  async #tryRepair(log: PartitionLog): Promise<void> {
    const found = this.#replicas.get(log.topicPartition.topic, log.topicPartition.partition)
    const partition = found?.log === log ? found : undefined
    try {
      if (partition !== undefined && log.status === 'open' && !log.directory.isStalled) await this.#repair(partition)
    } catch (error) {
      const message = `${log.path} is damaged, and its repair is tried again: ${errorText(error)}`
      if (log.status === 'open') this.#logErrorOnce(log, message)
    }

    // A replica that was elected while its log was torn leads from now on.
    const waitsToLead = partition?.leaderId === this.#cluster.nodeId && !partition.isLeader
    if (waitsToLead && !log.isClosed) partition.takeLateRole()

    if (log.damage.ranges.length === 0) log.damage.endSearch()
    if (log.isClosed || log.directory.isOffline || log.damage.segments.length === 0) this.#logs.delete(log)
    this.#onChanged()
  }

  /**
   * Inspects the suspect segments, repairs what other copies allow, and then truncates a torn tail or logs the outcome.
   */
  async #repair(partition: Partition): Promise<void> {
    const { log } = partition
    const { damage } = log
    for (const segment of damage.segments) {
      if (segment.isSuspect) await inspect(log, segment)
    }
    if (damage.segments.length === 0) return

    const { removals } = describeSource(log.state)
    const spans = damagedSpans(log)
    const givenUp = this.#givenUp(log)
    const copies = this.#openCopies(partition)
    this.#onChanged()

    let hasRefusedCopy = false
    const onHoleInCopy = (): void => {
      hasRefusedCopy = true
    }
    try {
      await repairLog(log, { copies: copies.list(), givenUp, onHoleInCopy })
    } catch (error) {
      // The repair has failed, for example on a full disk. A torn follower outside the ISR goes on to drop its tail,
      // because it fetches those records from the leader again.
      const isCatchingUp = partition.leaderId >= 0 && !partition.isr.includes(this.#cluster.nodeId)
      if (damage.health !== 'torn' || !isCatchingUp) throw error
    }

    // Only a copy of the whole compacted log changes its removals.
    if (log.state.removals.id !== removals.id) this.#reportOutdated(log, copies, removals)

    if (damage.health === 'torn') await this.#truncateUnlessWaiting(partition, copies.silent)
    else if (damage.segments.length === 0) this.#onRepaired(repairText(log, { spans, givenUp }))
    else if (damage.ranges.length > 0) this.#onUnrepaired(partition, copies.silent, { hasRefusedCopy })
  }

  /** A replica that ends before removed tombstones still has the values that they deleted. */
  #reportOutdated({ name }: PartitionLog, { sources }: ReplicaCopies, removals: RemovalReport): void {
    for (const [brokerId, endOffset] of sources) {
      // The repair has continued that replica's records with this log's.
      const copy = {
        isEmpty: false,
        endOffset,
        hasOpenTransactions: false,
        removals: NO_REMOVALS,
        successors: NO_SUCCESSORS
      }
      if (judgeCopy(copy, { removals, gapEndOffset: removals.endOffset }) === 'continue') continue
      const what = `The repair of ${name} used records of broker ${brokerId}, which has missed tombstones from offset ${endOffset} on`
      const advice = 'Keys that were deleted since then may exist again: delete them again'
      this.#cluster.world.logger.log('ERROR', SCRUB_LOGGER, `${what}. ${advice}`)
    }
  }

  /** Truncates a torn log at its torn batch, unless a replica that has not responded may still have that batch. */
  async #truncateUnlessWaiting(partition: Partition, silent: Silent): Promise<void> {
    const { log } = partition
    if (this.#isClosed || this.#waitsFor(partition, silent)) return

    const what = `${log.path} ends at offset ${log.damage.tornOffset} after recovery`
    const why = 'the next batch is torn, and no replica has replaced it'
    this.#cluster.world.logger.log('WARN', SCRUB_LOGGER, `${what}: ${why}`)
    await repairWithoutTornTail(log)
  }

  /**
   * True while a torn log must wait for an unresponsive replica. It waits for the same replicas as an election, and for
   * as long.
   */
  #waitsFor({ log, topic, partition, leaderId }: Partition, silent: Silent): boolean {
    const { image, nodeId, config, world } = this.#cluster
    if (leaderId >= 0 && leaderId !== nodeId) return silent.has(leaderId)

    const { isr = [], elr = [], lastKnownElr = [] } = image.partition(topic, partition) ?? {}
    const isEligibleSilent = [...isr, ...elr, ...lastKnownElr].some((id) => silent.has(id) && image.brokers.has(id))
    const isRequired = leaderId < 0 && isEligibleSilent

    // The time for the other replicas begins when the last required one has responded.
    const nowMs = world.clock.monotonicMs()
    const sinceMs = isRequired ? nowMs : (this.#tornSinceMs.get(log) ?? nowMs)
    this.#tornSinceMs.set(log, sinceMs)
    const isOverdue = nowMs - sinceMs >= config.get('odradek.unclean.recovery.timeout.ms')

    return isRequired || (silent.size > 0 && !isOverdue)
  }

  /** The tiered partitions with offsets that the user has given up on. */
  #withRemoteLosses(): Partition[] {
    if (this.#cluster.config.get(CommandSetting.GIVE_UP).length === 0) return []
    return [...this.#replicas.partitions()].filter(
      ({ log }) => log.remote !== undefined && this.#givenUp(log).length > 0
    )
  }

  async #giveUpRemote(partition: Partition): Promise<void> {
    const { log } = partition
    // A replica is asked for the last offset only, because its local records are the newest ones.
    const isElsewhere = async ({ endOffset }: OffsetSpan, neededOffset = 0): Promise<boolean> => {
      const copies = this.#openCopies(partition)
      const has = async (id: number, offset: number) => Boolean((await copies.fetch(id, offset))?.length)
      for (const id of copies.otherReplicas) {
        if ((await has(id, endOffset - 1)) && (neededOffset <= endOffset || (await has(id, neededOffset - 1))))
          return true
      }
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

  /** Records the failed search, and logs what is missing, which replicas may have it, and what the user can do. */
  #onUnrepaired(
    { log, isr, replicas }: Partition,
    silent: Silent,
    { hasRefusedCopy }: { hasRefusedCopy: boolean }
  ): void {
    log.damage.onSearchFailed({
      askedReplicas: replicas.filter((id) => !silent.has(id)),
      includesIsr: !isr.some((id) => silent.has(id))
    })

    const spans = damagedSpans(log)
    const what = `${log.path} is damaged at offsets ${spansText(spans)}, which cannot be read here`
    let reasons = Array.from(silent, ([id, reason]) => ` Broker ${id} may have them, but ${reason}.`).join('')
    if (hasRefusedCopy) {
      reasons += ' The copy of another replica is not used, because it lacks records that are intact here.'
    }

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

  #openCopies(partition: Partition): ReplicaCopies {
    return new ReplicaCopies(partition, {
      nodeId: this.#cluster.nodeId,
      peers: this.#peers,
      closing: this.#closing.signal
    })
  }
}

function damagedSpans({ damage, logStartOffset }: PartitionLog): OffsetSpan[] {
  return damage.ranges.map(({ startOffset, endOffset }) => ({
    startOffset: Math.max(startOffset, logStartOffset),
    endOffset
  }))
}

function repairText(
  { path }: PartitionLog,
  { spans, givenUp }: { spans: OffsetSpan[]; givenUp: OffsetSpan[] }
): string {
  const what = spans.length === 0 ? `${path} had damaged files` : `${path} was damaged at offsets ${spansText(spans)}`
  return givenUp.length === 0 ? what : `${what}, of which odradek.lost.records has given up ${spansText(givenUp)}`
}

function spansText(spans: readonly OffsetSpan[]): string {
  const named = spans.slice(0, NAMED_MAX).map(({ startOffset, endOffset }) => `${startOffset} to ${endOffset - 1}`)
  return named.join(', ') + (spans.length > NAMED_MAX ? ` and in ${spans.length - NAMED_MAX} more places` : '')
}
