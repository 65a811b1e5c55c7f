// One replica of a tiered partition. Every replica follows the metadata, to serve remote records and to learn which
// local segments it may delete. The leader also copies and expires. The tasks of a role end with its leader epoch.
import type { OffsetSpan } from '@odradek/base'
import type { RemoteSegment, TopicIdPartition } from '@odradek/remote'
import { recoverLocalEpochs, saveTieredFile } from '@odradek/storage'
import { deleteSegments } from './copy/delete-segments.ts'
import { isObsolete, isUnwanted, retainedStartOffset, totalBytes } from './copy/expiry.ts'
import { SegmentCopier } from './copy/segment-copier.ts'
import { SegmentOffload } from './copy/segment-offload.ts'
import { buildStandIns } from './copy/stand-ins.ts'
import { storedCompactedEnd } from './metadata/compacted-range.ts'
import { copiedEndOffset, firstKnownOffset, spansFrom, subtract } from './metadata/lineage.ts'
import type { RemoteSegments } from './metadata/remote-segments.ts'
import { EpochAdoption } from './read/adopt-epochs.ts'
import { RemoteReader, type SegmentSource } from './read/remote-reader.ts'
import { fetchEpochs } from './read/restore-replica.ts'
import { resumeLeader } from './read/resume-leader.ts'
import type { SegmentChunks } from './read/segment-chunks.ts'
import type { TieredStatus } from './remote-metrics.ts'
import type { RemoteServices, TieredReplica } from './remote-services.ts'
import { RepeatedTask, type Work } from './repeated-task.ts'
import { CopyChecks } from './verify/copy-checks.ts'
import type { StoreGuard } from './verify/store-check.ts'

/** The copy of a former leader is left alone for this many task intervals. */
const COPY_GRACE_INTERVALS = 10
const LOST_SPANS_MAX = 8
const LOGGER = 'kafka.log.remote.RemoteLogManager'

interface Role {
  readonly leaderEpoch: number
  /** `resuming`: elected, and not leading yet. */
  readonly kind: 'leader' | 'follower' | 'resuming'
  readonly ending: AbortController
  readonly tasks: RepeatedTask[]
  readonly offload: SegmentOffload
  readonly copier: SegmentCopier
  /** The task that checks copies, replaces lost ones and deletes local segments. */
  maintenance?: RepeatedTask
  /** Segments below this offset were already sealed at the last expiry run. */
  overdueOffset: number
  /** True when the metadata was read to its end in this role. */
  hasCaughtUp: boolean
}

export class TieredPartition implements SegmentSource {
  readonly id: TopicIdPartition
  readonly checks: CopyChecks
  /** The leader epoch in which the log is known to end after the remote records. */
  resumedEpoch = -1
  readonly #services: RemoteServices
  readonly #chunks: SegmentChunks
  readonly #storeCheck: StoreGuard
  readonly #partition: TieredReplica
  #role: Role
  #hasCaughtUp = false
  /** Runs once per role, because batches in old formats have no epochs to find. */
  #localEpochs: Promise<void> | undefined
  #obsolete: readonly RemoteSegment[] = []
  /** The total size at the last expiry run. Measured only if `retention.bytes` is set. */
  #totalBytes = 0
  #lost: readonly OffsetSpan[] = []
  #mayHaveGap = false
  /** The folder that is known to record the tiering. A move to another disk leaves the file behind. */
  #recordedPath: string | undefined

  constructor(services: RemoteServices, chunks: SegmentChunks, storeCheck: StoreGuard, partition: TieredReplica) {
    this.id = { topic: partition.topic, topicId: partition.topicId, partition: partition.partition }
    this.#services = services
    this.#chunks = chunks
    this.#storeCheck = storeCheck
    this.#partition = partition
    const onSuspicion = () => this.#role.maintenance?.wake()
    this.checks = new CopyChecks(services, chunks, { log: partition.log, partition: this.id, onSuspicion })
    partition.log.remote = new RemoteReader(services, chunks, this, partition)
    this.#role = this.#beginRole()
  }

  get segments(): RemoteSegments | undefined {
    return this.#hasCaughtUp ? this.#services.metadata.segments(this.id) : undefined
  }

  get isResuming(): boolean {
    return this.#role.kind === 'resuming'
  }

  get #roleKind(): Role['kind'] {
    const { isLeader, leaderId } = this.#partition
    if (isLeader) return 'leader'
    return leaderId === this.#services.config.nodeId ? 'resuming' : 'follower'
  }

  onRole(): void {
    if (this.#partition.leaderEpoch === this.#role.leaderEpoch && this.#roleKind === this.#role.kind) return
    this.#role.ending.abort()
    this.#role = this.#beginRole()
  }

  offload(endOffset: number): void {
    const { offload, maintenance } = this.#role
    offload.wantedOffset = Math.max(offload.wantedOffset, endOffset)
    maintenance?.wake()
  }

  async secureLocal(logStartOffset: number): Promise<void> {
    // In a later epoch the log may have records that are not committed.
    const { offload } = this.#role
    await this.refresh()
    await offload.secureAll(logStartOffset)
  }

  async secureCopied(): Promise<void> {
    const { offload } = this.#role
    await this.refresh()
    await offload.secureCopied()
  }

  /** A follower checks only the copies that it could replace. */
  async scrub(pace?: (bytes: number) => Promise<void>): Promise<void> {
    const { log, isLeader } = this.#partition
    const { closing } = this.#services
    await this.refresh()
    const startOffset = isLeader ? log.logStartOffset : log.localLogStartOffset
    await this.checks.scrub({ startOffset, endOffset: Infinity }, closing, pace)
    this.#mayHaveGap = true
    await this.#review(closing)
  }

  async giveUp(
    spans: readonly OffsetSpan[],
    isElsewhere: (span: OffsetSpan, neededOffset?: number) => Promise<boolean>
  ): Promise<void> {
    const { log, isLeader } = this.#partition
    const { copier, ending } = this.#role
    await this.refresh()
    // A replica that has the records learns of their loss, and copies them again.
    for (const span of spans) {
      if (span.endOffset > log.localLogStartOffset) await this.checks.scrub(span, ending.signal, async () => undefined)
    }
    if (!isLeader) return
    await this.#review(ending.signal)
    const neededOffset = storedCompactedEnd(this.#services.metadata.segments(this.id), log.state)
    for (const lost of this.#lost) {
      if (subtract(lost, spans).length > 0 || (await isElsewhere(lost, neededOffset))) continue
      for await (const standIn of buildStandIns(this.#chunks, await this.refresh(), log, lost))
        await copier.copyStandIn(standIn)
      const message = `odradek.lost.records has given up offsets ${lost.startOffset} to ${lost.endOffset - 1} of ${log.name}`
      this.#services.world.logger.log('WARN', LOGGER, message)
    }
    await this.#review(ending.signal)
  }

  onGap(): void {
    if (!this.#mayHaveGap) this.#role.maintenance?.wake()
    this.#mayHaveGap = true
  }

  async #review(signal: AbortSignal): Promise<void> {
    const { log, isLeader } = this.#partition
    const { world, storage } = this.#services
    await this.checks.review(signal)
    if (!this.#mayHaveGap && this.checks.faults.length === 0) return
    await this.refresh()
    const before = this.#lost
    this.#lost = isLeader ? this.checks.lostSpans().slice(0, LOST_SPANS_MAX) : []
    this.#mayHaveGap = this.#lost.length > 0
    for (const { startOffset, endOffset } of this.#lost) {
      if (before.some((known) => known.endOffset === endOffset)) continue
      const what = `Offsets ${startOffset} to ${endOffset - 1} of ${log.name} are neither on this broker nor readable in ${storage.location}`
      const advice = `If no replica or backup has them, continue without them: odradek doctor --give-up ${log.name}:${startOffset}-${endOffset - 1}`
      world.logger.log('ERROR', LOGGER, `${what}, so consumers stop there. ${advice}`)
    }
  }

  close(): void {
    const { log } = this.#partition
    this.#role.ending.abort()
    log.remote = undefined
    log.state.copied(0)
  }

  #beginRole(): Role {
    const services = this.#services
    const { leaderEpoch, log } = this.#partition
    const kind = this.#roleKind
    const ending = new AbortController()
    const { signal } = ending

    const replica = { log, partition: this.id, signal }
    const copier = new SegmentCopier(services, this.#storeCheck, replica)
    const offload = new SegmentOffload(services, this.#storeCheck, { ...replica, checks: this.checks, copier })
    const role: Role = { leaderEpoch, kind, ending, tasks: [], offload, copier, overdueOffset: 0, hasCaughtUp: false }

    const repeat = (subject: string, work: Work): void => {
      const run: Work = async (onProgress) => {
        // Partitions whose tasks run at about the same time share one read.
        await this.refresh(role.hasCaughtUp ? services.config.get('remote.log.manager.task.interval.ms') / 2 : 0)
        signal.throwIfAborted()
        role.hasCaughtUp = true
        await work(onProgress)
      }
      role.tasks.push(new RepeatedTask(services, subject, run, signal))
    }

    this.#obsolete = []
    this.#localEpochs = undefined

    if (kind === 'resuming') {
      const subject = `${log.name} has no leader: its log is empty, and the search for its remote segments`
      role.tasks.push(new RepeatedTask(services, subject, () => this.#resume(role), signal))
      return role
    }

    if (kind === 'leader') {
      repeat(`Copying ${log.name} to the remote store`, (onCopied) => copier.copyAll(onCopied))
      repeat(`The deletion of remote segments of ${log.name}`, () => this.#expire(role, copier))
    }

    const adoption = new EpochAdoption(this.#chunks, log)
    repeat(`The deletion of local segments of ${log.name}`, async () => {
      const errors: unknown[] = []
      const keep = (error: unknown): number => errors.push(error)
      await this.#recordTiering().catch(keep)
      // A copy that cannot be read or replaced must not keep the other segments on the disk.
      await adoption.run(services.metadata.segments(this.id), signal, kind === 'follower').catch(keep)
      if (kind === 'follower') await offload.copySkipped().catch(keep)
      await this.#review(signal).catch(keep)
      await offload.replaceLost().catch(keep)
      await offload.deleteWanted().catch(keep)
      if (errors.length > 0) throw errors[0]
    })
    role.maintenance = role.tasks.at(-1)
    return role
  }

  async #recordTiering(): Promise<void> {
    const { log } = this.#partition
    if (this.#recordedPath === log.path) return
    await log.runTask(async () => {
      if (log.config.tier !== undefined && (await saveTieredFile(log))) this.#recordedPath = log.path
    })
  }

  async #resume({ leaderEpoch, ending }: Role): Promise<void> {
    const partition = this.#partition
    const { log } = partition
    // Wait for any truncation, including one that a full disk has stalled, because it may leave the log empty.
    await log.whenIdle()
    if (log.status !== 'open') throw new Error(`its log is ${log.status}`)
    if (!log.damage.permits('lead')) throw new Error('its log is torn')
    if (log.logStartOffset === log.logEndOffset)
      await resumeLeader(this.#services, this.#chunks, partition, ending.signal)
    ending.signal.throwIfAborted()
    this.resumedEpoch = leaderEpoch
    partition.takeLateRole()
  }

  async refresh(ageMsMax = 0): Promise<RemoteSegments> {
    const { metadata } = this.#services
    const { log } = this.#partition
    const { remote, state } = log
    await metadata.catchUp(this.id, ageMsMax)
    this.#localEpochs ??= recoverLocalEpochs(log).catch((error: unknown) => {
      this.#localEpochs = undefined
      throw error
    })
    await this.#localEpochs
    await this.#recoverRemoteEpochs()
    const segments = metadata.segments(this.id)
    if (log.remote !== remote || log.remote === undefined || log.isClosed) throw new Error(`${log.name} is not tiered`)
    this.#hasCaughtUp = true
    // A former leader may have deleted segments before this replica learned the new start offset.
    const [first] = spansFrom(segments, state, state.logStartOffset)
    this.#moveStart(Math.min(first?.startOffset ?? Infinity, segments.deletedEndOffset, state.localLogStartOffset))
    state.copied(copiedEndOffset(segments, state))
    return segments
  }

  /**
   * If the first leader epoch starts after the log start offset, either the epoch file was lost and the store has the
   * missing epochs, or the log start offset checkpoint is older than the epochs.
   */
  async #recoverRemoteEpochs(): Promise<void> {
    const { log } = this.#partition
    const { generation } = log.state
    const first = log.leaderEpochs.at(0)
    const offset = Math.min(first?.startOffset ?? Infinity, log.localLogStartOffset)
    if (offset <= log.logStartOffset || log.status !== 'open') return

    const epochBefore = (segment: RemoteSegment): number =>
      segment.leaderEpochs.findLast(({ startOffset }) => startOffset < offset)?.leaderEpoch ?? -1
    const segments = this.#services.metadata.segments(this.id)
    // Epochs from local batches do not show a deletion, so the copies before a gap in the metadata stay in the log.
    const wantedOffset =
      offset < log.localLogStartOffset ? offset : Math.max(log.logStartOffset, segments.deletedEndOffset)
    const reach = ({ endOffset }: RemoteSegment): number => Math.min(endOffset + 1, offset)
    const [segment] = segments
      .segments()
      .filter((each) => each.state === 'COPY_SEGMENT_FINISHED' && firstKnownOffset(each) < offset)
      .filter(
        (each) =>
          (reach(each) === offset || reach(each) > wantedOffset) && epochBefore(each) <= (first?.epoch ?? Infinity)
      )
      .sort((a, b) => reach(b) - reach(a) || epochBefore(b) - epochBefore(a))
    if (segment === undefined) return this.#moveStart(offset)

    const epochs = await fetchEpochs(this.#chunks, segment)
    if (generation !== log.state.generation) throw new Error(`${log.name} has changed while its epochs were read`)
    log.prependEpochs(epochs)
  }

  #moveStart(offset: number): void {
    const { log } = this.#partition
    if (offset <= log.logStartOffset || log.status !== 'open' || !log.advanceLogStartOffset(offset)) return
    const message = `${log.name} begins at offset ${offset}: the remote records before it have expired or were deleted`
    this.#services.world.logger.log('INFO', LOGGER, message)
    void log.directory.keepLogStarts()
    this.#partition.wakeFetches()
  }

  async #expire(role: Role, copier: SegmentCopier): Promise<void> {
    const { leaderEpoch, ending, overdueOffset } = role
    const { world, config, metadata } = this.#services
    const { log } = this.#partition
    const segments = metadata.segments(this.id)
    const now = world.clock.now()

    this.#moveStart(retainedStartOffset(segments, log, { now, overdueOffset }))
    role.overdueOffset = log.state.activeSegment.baseOffset

    const copyGraceMs = COPY_GRACE_INTERVALS * config.get('remote.log.manager.task.interval.ms')
    const leadership = { nodeId: config.nodeId, leaderEpoch, now, copyGraceMs }
    const obsolete = segments
      .segments()
      .filter((segment) => !copier.running.has(segment.segmentId) && isObsolete(segment, log, leadership))
    this.#obsolete = obsolete
    this.#totalBytes = log.config.retentionBytes > 0 ? totalBytes(segments, log) : 0
    const unwanted = new Set(obsolete.filter((segment) => isUnwanted(segment, log, now)))

    if (obsolete.length === 0 || !(await this.#storeCheck.mayDelete(this.id))) return
    const isLeading = (): boolean => !ending.signal.aborted
    await deleteSegments(this.#services, [...unwanted], isLeading)

    for (const segment of obsolete) {
      const isOther = ({ segmentId }: RemoteSegment): boolean => segmentId !== segment.segmentId
      const isUnfinished = (): boolean => isLeading() && segments.segment(segment.segmentId) === segment
      if (!unwanted.has(segment) && (await this.checks.isReplaced(segment, ending.signal, isOther)))
        await deleteSegments(this.#services, [segment], isUnfinished)
    }
  }

  get status(): TieredStatus {
    const { log, isLeader } = this.#partition
    const { state } = log
    const { segments } = this
    const isCopying = isLeader && segments !== undefined && log.config.tier?.isCopying === true
    const uncopied = isCopying
      ? state.segments.slice(0, -1).filter((_, index) => state.segmentEnd(index) > state.copiedEndOffset)
      : []
    const undeleted = this.#obsolete.filter(({ segmentId }) => segments?.segment(segmentId) !== undefined)
    return {
      topic: this.id.topic,
      partition: this.id.partition,
      isLeader: isLeader || this.isResuming,
      localBytes: log.sizeInBytes,
      remoteBytes: segments?.finishedBytes ?? 0,
      remoteSegments: segments?.segmentCount ?? 0,
      copyLagBytes: uncopied.reduce((sum, { size }) => sum + size, 0),
      copyLagSegments: uncopied.length,
      deleteLagBytes: undeleted.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0),
      deleteLagSegments: undeleted.length,
      retentionPercent: percent(this.#totalBytes, log.config.retentionBytes),
      localRetentionPercent: percent(log.sizeInBytes, log.config.tier?.localRetentionBytes ?? -1),
      lost: this.#lost.filter(({ endOffset }) => endOffset > log.logStartOffset),
      heldUp: this.#role.tasks.find(({ heldUp }) => heldUp !== undefined)?.heldUp
    }
  }
}

function percent(bytes: number, limitBytes: number): number {
  return limitBytes > 0 ? Math.floor((100 * bytes) / limitBytes) : 0
}
