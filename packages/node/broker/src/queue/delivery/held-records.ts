// The pending records of a partition that this broker leads, and the appends that deliver, move or discard them. The
// log is the source of truth. Each method changes this cache in the same turn as it appends, so the two always agree
// in the state `loaded`. After a large cancellation, the cache catches up in steps, and is unavailable as during a load.
import { Heap } from '@odradek/base'
import { BatchLayout, decodeRecords, ErrorCode, iterateBatches, type KafkaRecord } from '@odradek/protocol'
import { decompressedBytesMax } from '@odradek/storage'
import type { World } from '@odradek/world'
import type { Partition } from '../../replica/partition.ts'
import { HeldIndex } from '../backlog/held-index.ts'
import { Cancellations } from './cancellations.ts'
import {
  type ControlPosition,
  encodeDelivered,
  encodeFiller,
  encodeHeld,
  encodeOpen,
  type GroupToHold,
  WITHOUT_NEXT
} from './delivery-records.ts'
import type { HeldGroup } from './held-group.ts'
import { draftIdList, type IdListDraft } from './id-list.ts'
import { isJobEntry, type JobEntry, JobTable } from './job-table.ts'
import { endsWithEmptyBatch, type OpenGroups, readOpenGroups } from './open-groups.ts'
import { readHeld } from './read-held.ts'

/** Records that are delivered, or moved, with one append. */
export const APPEND_BYTES = 512 * 1024
/** Groups that are delivered, or moved, with one append. */
export const APPEND_GROUPS = 1_000
const INDEXED_AT_ONCE = 4096
export const DISCARDED_AT_ONCE = 4096

interface ReadGroup<Group extends HeldGroup = HeldGroup> {
  readonly group: Group
  /** Undefined when the records were aborted, or deleted from the log. */
  readonly records: Buffer | undefined
}

/** What reports read. */
export interface HeldView {
  readonly open: ReadonlyMap<number, HeldGroup>
  readonly index: HeldIndex
  readonly jobs: JobTable
}

const createQueue = () => new Heap<HeldGroup>((a, b) => a.dueMs - b.dueMs || a.offset - b.offset)

export class HeldRecords {
  readonly world: World
  readonly partition: Partition
  state: 'loading' | 'loaded' | 'discarding' | 'closed' = 'loading'
  /** All pending groups, in ascending order of their offsets. */
  open: OpenGroups = new Map()
  /** The groups without an id, by due time. It may have groups that are no longer open. */
  queue = createQueue()
  jobs = new JobTable()
  /** It has the groups of `open`. */
  index = new HeldIndex()
  /** Until a move, a delivery or a discard is committed, the next leader may need the original records. */
  readonly #uncommittedMarks: { firstOffset: number; endOffset: number }[] = []
  /** The groups that `finishDiscarding` has to forget. */
  #discarded: readonly HeldGroup[] = []
  /** The base offset of the last segment for which the list of open groups was written. */
  #listedSegment = -1
  /** The offset of the last list, if it has the version with ids; otherwise -1. */
  #idListOffset = -1
  /** The log starts here, or soon will. */
  #deletedBelow = 0

  constructor(world: World, partition: Partition) {
    this.world = world
    this.partition = partition
  }

  /** True when records can be delivered: the state is loaded, and this broker leads with enough in-sync replicas. */
  get isServing(): boolean {
    return this.state === 'loaded' && this.partition.isLeader && !this.partition.isUnderMinIsr
  }

  /** The first offset that this leader or the next one may need. */
  get firstNeededOffset(): number {
    if (this.state !== 'loaded') return 0
    let first = this.open.keys().next().value ?? Infinity
    this.#dropCommittedMarks()
    for (const { firstOffset } of this.#uncommittedMarks) first = Math.min(first, firstOffset)
    return first
  }

  isDeleted({ offset }: HeldGroup): boolean {
    return offset < this.partition.log.logStartOffset
  }

  isOpen(group: HeldGroup): boolean {
    return this.open.get(group.offset) === group
  }

  /** Discards the state after the log has lost records. */
  reset(): void {
    this.state = 'loading'
    this.open = new Map()
    this.queue = createQueue()
    this.jobs = new JobTable()
    this.index = new HeldIndex()
    this.#discarded = []
  }

  async load(): Promise<void> {
    const { log } = this.partition
    const appended = this.open
    const endOffset = log.logEndOffset
    await log.writer.whenWritten(endOffset)
    const pause = this.world.scheduler.slices('delivery')
    const ids = { running: new Map<string, number>(), listOffset: -1, cancellations: new Cancellations() }
    const found = await readOpenGroups(log, endOffset, pause, ids)
    const lacksFiller = found.size > 0 && (await endsWithEmptyBatch(log, endOffset, pause))

    const open: OpenGroups = new Map()
    const jobs = new JobTable(ids.running, this.world.clock.now())
    jobs.cancellations = ids.cancellations
    jobs.cancellations.keepRunning(new Set(ids.running.values()))
    const index = new HeldIndex(this.world.clock.now())
    const superseded: HeldGroup[] = []
    for (const group of [...found.values()].sort((a, b) => a.offset - b.offset)) {
      if (open.set(group.offset, group).size % INDEXED_AT_ONCE === 0) await pause()
      if (!isJobEntry(group)) {
        index.add(group)
        continue
      }

      // A restore can keep two records of an id. The later one counts.
      const earlier = jobs.find(group.id)[group.rule === undefined ? 'job' : 'schedule']
      if (earlier !== undefined) {
        jobs.remove(earlier)
        index.remove(earlier)
        open.delete(earlier.offset)
        superseded.push(earlier)
      }
      jobs.add(group)
      index.add(group)
    }

    // Records were lost in the meantime, and `reset` has replaced the state.
    if (appended !== this.open || this.state === 'closed') return
    for (const group of open.values()) {
      if (!isJobEntry(group)) this.queue.add(group)
    }
    this.open = open
    this.index = index
    for (const group of appended.values()) this.#setOpen(group)
    this.jobs = jobs
    this.#idListOffset = ids.listOffset
    // Writing a long list of ids again would stall the new leader.
    const { baseOffset } = log.state.activeSegment
    if (ids.listOffset >= baseOffset) this.#listedSegment = baseOffset
    this.state = 'loaded'

    // Retain the entire log until its end is committed, because the previous leader's last moves may be uncommitted.
    this.#uncommittedMarks.length = 0
    this.#uncommittedMarks.push({ firstOffset: 0, endOffset })

    // A crash or an earlier release can leave the log without the filler record.
    if (lacksFiller) this.#append(encodeFiller(this.#position()))
    if (superseded.length > 0) this.#append(encodeDelivered(this.#position(), WITHOUT_NEXT, listOffsets(superseded)))
  }

  /** Registers a group that was just appended. */
  add(group: HeldGroup): void {
    // The commands that have discarded an id's entry may also have added its successor.
    if (this.state === 'discarding' && isJobEntry(group)) {
      const former = this.jobs.find(group.id)[group.rule === undefined ? 'job' : 'schedule']
      if (former !== undefined) this.remove([former])
    }
    this.#setOpen(group)
    if (isJobEntry(group)) this.jobs.add(group)
    else this.queue.add(group)
  }

  #setOpen(group: HeldGroup): void {
    const former = this.open.get(group.offset)
    if (former !== undefined) this.index.remove(former, group)
    this.open.set(group.offset, group)
    this.index.add(group)
  }

  /** Changes the due time without an append, and returns the new entry. The next leader may see either time. */
  retime(entry: JobEntry, dueMs: number): JobEntry {
    const changed = { ...entry, dueMs }
    this.jobs.remove(entry)
    this.add(changed)
    return changed
  }

  /** Call it after appending the HELD record that raises the priority. It ignores an entry that is not open. */
  raise(entry: JobEntry, priority: number): void {
    if (!this.isOpen(entry)) return
    this.jobs.remove(entry)
    this.add({ ...entry, priority })
  }

  /** Forgets groups for which a DELIVERED record was just appended. */
  remove(groups: readonly HeldGroup[]): void {
    if (groups.length === 0) return

    let firstOffset = Infinity
    for (const group of groups) {
      this.#forget(group)
      firstOffset = Math.min(firstOffset, group.offset)
    }
    this.#dropCommittedMarks()
    this.#uncommittedMarks.push({ firstOffset, endOffset: this.partition.log.logEndOffset })
  }

  /** Like `remove`, for the groups that commands have discarded. It leaves a long list to `finishDiscarding`. */
  discard(groups: readonly HeldGroup[]): void {
    if (groups.length <= DISCARDED_AT_ONCE) {
      this.remove(groups)
      return
    }
    this.state = 'discarding'
    this.#discarded = groups
  }

  async finishDiscarding(): Promise<void> {
    const groups = this.#discarded
    this.#discarded = []
    for (let at = 0; at < groups.length; at += DISCARDED_AT_ONCE) {
      await this.world.scheduler.turn('delivery')
      if (this.state !== 'discarding') return

      // `add` may have removed an entry, and `raise` or `retime` may have put a copy at its offset.
      const open = groups.slice(at, at + DISCARDED_AT_ONCE).map(({ offset }) => this.open.get(offset))
      this.remove(open.filter((group) => group !== undefined))
    }
    this.state = 'loaded'
  }

  /** Forgets the groups that DeleteRecords has cancelled, so that they neither swallow new jobs nor fill the table. */
  forgetDeleted(): void {
    for (const group of this.open.values()) {
      if (!this.isDeleted(group)) return
      this.#forget(group)
    }
  }

  #forget(group: HeldGroup): void {
    if (this.open.delete(group.offset)) this.index.remove(group)
    if (isJobEntry(group)) this.jobs.remove(group)
  }

  /** The batch of each group, by the group's offset. */
  read(groups: readonly HeldGroup[]): Promise<Map<number, Buffer>> {
    return readHeld(this.partition.log, groups, (batch) => Buffer.from(batch))
  }

  /** An entry need not be committed, because the append that follows from it commits later. */
  async readUncommitted(entries: readonly JobEntry[]): Promise<Map<number, Buffer>> {
    const { log } = this.partition
    await log.writer.whenWritten(log.logEndOffset)
    return this.read(entries)
  }

  /** The only record in the batch of a job with an id, or of a schedule. */
  decodeJob(records: Buffer): KafkaRecord {
    const outputBytesMax = decompressedBytesMax(this.partition.log.config)
    return decodeRecords(iterateBatches(records)[0], { outputBytesMax })[0]
  }

  /**
   * Selects the first groups that fit into one append. Call it in the same turn as that append: during the read, a
   * command may have replaced or cancelled a job, and DeleteRecords may have cancelled any group.
   */
  select<Group extends HeldGroup>(groups: readonly Group[], read: ReadonlyMap<number, Buffer>): ReadGroup<Group>[] {
    const selected: ReadGroup<Group>[] = []
    let bytes = 0
    for (const group of this.isServing ? groups : []) {
      if (!this.isOpen(group)) continue

      const records = this.isDeleted(group) ? undefined : read.get(group.offset)
      if (bytes > 0 && bytes + (records?.length ?? 0) > APPEND_BYTES) break
      bytes += records?.length ?? 0
      selected.push({ group, records })
    }
    return selected
  }

  /**
   * Marks the groups as delivered, and appends the batch that takes their place. `releasedIds` has the id of each
   * record in that batch. Returns the batch's offset.
   */
  deliver(groups: readonly HeldGroup[], next: Buffer | undefined, releasedIds?: readonly string[]): number {
    const position = this.#position()
    const offsets = listOffsets(groups)
    if (next === undefined) this.#append(encodeDelivered(position, WITHOUT_NEXT, offsets))
    else {
      next.writeBigInt64BE(BigInt(position.baseOffset + 1), BatchLayout.baseOffset)
      next.writeInt32BE(position.leaderEpoch, BatchLayout.partitionLeaderEpoch)
      const mark = encodeDelivered(position, next.readUInt32BE(BatchLayout.crc), offsets, releasedIds)
      this.#append(Buffer.concat([mark, next]))
    }
    this.remove(groups)
    return position.baseOffset + 1
  }

  /** Replaces groups with others at the end of the log. A crash applies both changes or neither. */
  replace(groups: readonly HeldGroup[], toHold: readonly GroupToHold[]): void {
    const held = toHold.length === 0 ? undefined : encodeHeld(this.#position(), WITHOUT_NEXT, toHold)
    const first = this.deliver(groups, held)
    toHold.forEach(({ dueMs, id, rule, priority, earlierRun }, index) => {
      const group = { offset: first + index, dueMs, originOffset: first + index, producerId: -1 }
      this.add(id === undefined ? group : { ...group, id, rule, priority, earlierRun })
    })
  }

  // ---- lists for the next leader

  /** Starts each segment with a list of the open groups, so that a new leader does not have to read older segments. */
  async listInNewSegment(): Promise<void> {
    const { state, logEndOffset } = this.partition.log
    const { baseOffset } = state.activeSegment
    if (baseOffset === this.#listedSegment) return
    // A list of ids can fill a small segment, and must not cause the next list.
    if (this.#idListOffset >= 0 && logEndOffset - this.#idListOffset < this.open.size) return

    const needsList = state.segments.length > 1
    const pause = this.world.scheduler.slices('delivery')
    const draft = needsList && !this.jobs.isEmpty ? await draftIdList([...this.open.values()], pause) : undefined
    if (!this.isServing) return

    this.#listedSegment = baseOffset
    if (needsList) this.#list({ hasIds: !this.jobs.isEmpty, draft })
  }

  /** True if the log lacks a list with ids. A leader of an earlier release stops at it, and so never runs a held job. */
  get needsIdList(): boolean {
    return this.#idListOffset < Math.max(this.#deletedBelow, this.partition.log.logStartOffset)
  }

  listIds(): void {
    this.#list({ hasIds: true })
  }

  /**
   * Call it before the log's start advances to `offset`. The deletion may remove the last list, or the DELIVERED record
   * just before a running job, without which the next leader would not know that job's id.
   */
  prepareDeletion(offset: number): void {
    this.#deletedBelow = Math.max(this.#deletedBelow, offset)
    if (this.state !== 'loaded' || this.jobs.isEmpty || !this.needsIdList) return

    const keepsRunningJob = this.jobs.running.values().some((running) => running >= offset)
    if (!keepsRunningJob && !this.open.values().some(isJobEntry)) return
    this.listIds()
    this.#uncommittedMarks.push({ firstOffset: 0, endOffset: this.partition.log.logEndOffset })
  }

  #list({ hasIds, draft }: { readonly hasIds: boolean; readonly draft?: IdListDraft | undefined }): void {
    const position = this.#position()
    const running = hasIds ? this.jobs.running : undefined
    this.#append(encodeOpen(position, [...this.open.values()], running, draft, this.jobs.cancellations.summarize()))
    this.#idListOffset = hasIds ? position.baseOffset : -1
  }

  #dropCommittedMarks(): void {
    const { highWatermark } = this.partition.log
    while (this.#uncommittedMarks[0]?.endOffset <= highWatermark) this.#uncommittedMarks.shift()
  }

  #position(): ControlPosition {
    const { leaderEpoch, log } = this.partition
    return { baseOffset: log.logEndOffset, leaderEpoch, now: this.world.clock.now() }
  }

  /** The records already have their offsets, like those of a follower. */
  #append(records: Buffer): void {
    const { errorCode, message } = this.partition.append(records, {
      origin: 'replication',
      now: this.world.clock.now()
    })
    if (errorCode !== ErrorCode.NONE) throw new Error(message ?? `the log refused them with error ${errorCode}`)
  }
}

function listOffsets(groups: readonly HeldGroup[]): number[] {
  return groups.map(({ offset }) => offset)
}
