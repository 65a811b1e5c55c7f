// MirrorCheckpointConnector: publishes the translated offsets of the source cluster's groups, and applies them if
// configured.

import { hasReason, topicPartitionKey, type Uuid } from '@odradek/base'
import { type Admin, type ConsumerRecord, KafkaError, type TopicPartition } from '@odradek/client'
import { explainError } from '@odradek/client/internal'
import { type SourceConnector, type SourceContext, type SourceRecord, sleep } from '@odradek/connect'
import type { World } from '@odradek/world'
import { SyncCheck } from './copies/sync-check.ts'
import {
  formatCheckpoint,
  type KeyAndValue,
  type Checkpoint as PlainCheckpoint,
  parseCheckpoint,
  parseOffsetSync
} from './formats.ts'
import {
  type GroupOffset,
  type GroupRef,
  isActive,
  readGroupOffsets,
  readGroupProgress,
  toGroupRef
} from './group-offsets.ts'
import { LogReader } from './log-reader.ts'
import { stallMetric } from './metrics/stall.ts'
import { OffsetSyncs, type StoredSync, translateWith } from './offset-syncs.ts'
import { ClusterPair, checkPair, unmatchedPatterns } from './pair.ts'
import { Poller } from './poller.ts'
import { isScheduled, readIntervalMs, retryStartup, Schedule } from './schedule.ts'
import { mirrorSettings } from './settings.ts'
import {
  isOtherTopic,
  parseTopicId,
  topicIdHeaders,
  topicIdsFromHeaders,
  type WithTopicId,
  type WithTopicIds
} from './topic-ids.ts'

const POLL_MS = 200
/** The longest time for which a partition without a leader delays the checkpoints of other partitions. */
const END_OFFSETS_MS = 5000
/** The source counts as unavailable when a translation has not succeeded for this long. */
const SOURCE_LOST_MS = 5000

type Checkpoint = PlainCheckpoint & WithTopicIds & GroupRef
type Translation = Checkpoint & { readonly sync?: StoredSync }
type SourcePosition = GroupOffset & WithTopicId & GroupRef

export function mirrorCheckpoints(world: World, version: string): SourceConnector {
  return {
    type: 'source',
    name: 'org.apache.kafka.connect.mirror.MirrorCheckpointConnector',
    aliases: ['MirrorCheckpointConnector', 'MirrorCheckpoint'],
    version,
    check: checkPair,
    async *read({ settings, signal, onMetrics, log }) {
      if (!mirrorSettings.get(settings, 'enabled') || !isScheduled(settings, 'emit.checkpoints')) return
      const pair = new ClusterPair(world, settings)
      const groups = new Groups(world, pair, log)
      const schedule = new Schedule(world, { settings, log })
      const translate = async (): Promise<Checkpoint[]> => {
        groups.waitingSinceMs ??= world.clock.monotonicMs()
        await schedule.runIfDue('refresh.groups', () => groups.find())
        return await groups.translate()
      }
      onMetrics?.(() => [stallMetric([groups.overdueMs])])
      const ended = new AbortController()
      const standingBy = syncWithoutSource(world, groups, { settings, log, signal: ended.signal })
      try {
        await retryStartup(world, { signal, log }, () => groups.start())
        while (!signal.aborted) {
          await groups.readSyncs(signal)
          await schedule.runIfDue('sync.group.offsets', async () => groups.syncGroupOffsets(await translate()))
          const checkpoints = (await schedule.runIfDue('emit.checkpoints', translate)) ?? []
          const records = groups.changed(checkpoints).map((checkpoint) => toRecord(pair, checkpoint))
          if (records.length > 0) yield records
        }
      } finally {
        ended.abort()
        await Promise.all([pair.close(), standingBy])
      }
    }
  }
}

/**
 * Applies the last checkpoints while the source is unavailable. It runs concurrently with the task, which is then
 * blocked on request timeouts.
 */
async function syncWithoutSource(
  world: World,
  groups: Groups,
  { settings, log, signal }: Pick<SourceContext, 'settings' | 'log' | 'signal'>
): Promise<void> {
  if (!isScheduled(settings, 'sync.group.offsets')) return
  // Requests fail when their clients are closed at shutdown, which needs no warning.
  const warn = (message: string): void => (signal.aborted ? undefined : log(message, 'WARN'))
  const schedule = new Schedule(world, { settings, log: warn })
  for (; !signal.aborted; await sleep(world, POLL_MS, signal)) {
    if (world.clock.monotonicMs() - (groups.waitingSinceMs ?? Number.POSITIVE_INFINITY) >= SOURCE_LOST_MS) {
      await schedule.runIfDue('sync.group.offsets', () => groups.syncLatest()).catch((error) => warn(String(error)))
    }
  }
}

function toRecord(pair: ClusterPair, checkpoint: Checkpoint): SourceRecord {
  const { group, topic, partition } = checkpoint
  return {
    topic: pair.policy.checkpointsTopic(pair.source),
    topicPartition: 0,
    ...formatCheckpoint(checkpoint),
    headers: Object.entries(topicIdHeaders(checkpoint)).map(([name, value]) => ({ name, schema: null, value })),
    partition: { group, partition, topic },
    offset: { offset: 0 }
  }
}

/** Returns a lookup function, which returns undefined for a partition that could not be read. */
async function readOffsets(admin: Admin, partitions: readonly TopicPartition[], spec: 'earliest' | 'latest') {
  const queries = new Map(
    partitions.map(({ topic, partition }) => [topicPartitionKey({ topic, partition }), { topic, partition, spec }])
  )
  const listed =
    queries.size > 0
      ? await admin.listOffsets([...queries.values()], { timeoutMs: END_OFFSETS_MS }).outcomes()
      : undefined
  return (partition: TopicPartition) => listed?.values.get(topicPartitionKey(partition))?.offset
}

const checkpointKey = ({ group, topic, partition }: Checkpoint): string => JSON.stringify([group, topic, partition])

/** Metadata can change while the offset does not, for example when Streams has filled a new store. */
const supersedes = (next: Checkpoint, last: Pick<Checkpoint, 'downstreamOffset' | 'metadata'>): boolean =>
  next.downstreamOffset > last.downstreamOffset ||
  (next.downstreamOffset === last.downstreamOffset && next.metadata !== last.metadata)

/**
 * Moves a checkpoint of a deleted copy to the start of its successor. Without a checkpoint, the group would follow
 * auto.offset.reset, and perhaps skip records. A restored copy has a new id too, so its groups may repeat records.
 */
function rewindIfReplaced(checkpoint: Checkpoint, copyId: Uuid | undefined): Checkpoint {
  return copyId && isOtherTopic(checkpoint.copyId, copyId) ? { ...checkpoint, downstreamOffset: 0, copyId } : checkpoint
}

export class Groups {
  /** The time since which the task has been waiting for a translation. */
  waitingSinceMs: number | undefined
  readonly #world: World
  readonly #pair: ClusterPair
  readonly #log: SourceContext['log']
  readonly #syncs = new OffsetSyncs()
  readonly #syncCheck: SyncCheck
  readonly #isCopied: (topic: string) => boolean
  readonly #source: Admin
  readonly #target: Admin
  readonly #known = new Map<string, Checkpoint>()
  /** The known checkpoints that were rewound, and are not published yet. */
  readonly #rewound = new Map<string, Checkpoint>()
  /** The source's metadata as of the last sync, or of the stored checkpoint before the first sync. */
  readonly #syncedMetadata = new Map<string, string>()
  readonly #unmatched = new Set<string>()
  #poller: Poller | undefined
  #reader: LogReader | undefined
  #groups: GroupRef[] | undefined
  /**
   * The result of the last translation. Stored checkpoints are used only until the first translation, because they
   * still include deleted groups.
   */
  #latest: readonly Checkpoint[] | undefined
  /** False while the search for groups fails. */
  #hasAllGroups = false
  /** One interval after the last translation that covered every group. */
  #dueMs: number

  constructor(world: World, pair: ClusterPair, log: SourceContext['log']) {
    this.#world = world
    this.#pair = pair
    this.#log = log
    this.#syncCheck = new SyncCheck(pair)
    this.#isCopied = pair.topicFilter()
    this.#source = pair.admin(pair.sourceKafka)
    this.#target = pair.admin(pair.targetKafka)
    this.#dueMs = world.clock.monotonicMs()
  }

  get overdueMs(): number {
    return this.#world.clock.monotonicMs() - this.#dueMs
  }

  /** Reads the checkpoints and offset-syncs topics to their ends first, or outdated offsets would be published. */
  async start(): Promise<void> {
    const { policy, source, syncs, targetKafka } = this.#pair
    const topic = policy.checkpointsTopic(source)
    await this.#pair.createInternalTopic(targetKafka, topic, 'checkpoints.topic.replication.factor')
    const remember = (bytes: KeyAndValue, ids: WithTopicIds): void => {
      const checkpoint = { ...parseCheckpoint(bytes), ...ids }
      this.#known.set(checkpointKey(checkpoint), checkpoint)
      this.#syncedMetadata.set(checkpointKey(checkpoint), checkpoint.metadata)
    }
    await this.#pair
      .readInternalTopic(targetKafka, topic, (record) => this.#parse(record, remember))
      .then(
        (consumer) => consumer.close(),
        (error: Error) =>
          this.#log(`${topic} cannot be read, so new checkpoints may be behind earlier ones: ${error.message}`, 'WARN')
      )
    this.waitingSinceMs ??= this.#world.clock.monotonicMs()
    await this.#pair.createInternalTopic(syncs.kafka, syncs.topic, 'offset-syncs.topic.replication.factor')
    const consumer = await this.#pair.readInternalTopic(syncs.kafka, syncs.topic, (record) => this.#addSync(record))
    this.#poller = new Poller(this.#world, consumer, this.#log)
  }

  /**
   * Skips records that are not in MirrorMaker's format. Such a record stays in a compacted topic, and would otherwise
   * fail the task at every startup.
   */
  #parse(record: ConsumerRecord, use: (bytes: KeyAndValue, ids: WithTopicIds) => void): void {
    const { topic, offset, rawKey, rawValue } = record
    try {
      if (rawKey !== null && rawValue !== null) use({ key: rawKey, value: rawValue }, topicIdsFromHeaders(record))
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      this.#log(`offset ${offset} of ${topic} is not a MirrorMaker record, and is skipped`, 'WARN')
    }
  }

  #addSync(record: ConsumerRecord): void {
    this.#parse(record, (bytes, ids) => this.#syncs.add({ ...parseOffsetSync(bytes), ...ids }))
  }

  async readSyncs(signal: AbortSignal): Promise<void> {
    for (const record of (await this.#poller?.poll({ timeoutMs: POLL_MS, signal })) ?? []) this.#addSync(record)
  }

  async find(): Promise<void> {
    const { settings, source } = this.#pair
    this.#hasAllGroups = false
    const groups = (await this.#source.listGroups()).map(toGroupRef)
    this.#hasAllGroups = true
    const names = groups.map(({ group }) => group)
    const isWanted = this.#pair.groupFilter()
    this.#groups = groups.filter(({ group }) => isWanted(group))
    for (const pattern of unmatchedPatterns(settings, 'groups', names)) {
      if (!this.#unmatched.has(pattern)) this.#log(`groups: ${pattern} matches no group of ${source} yet`, 'WARN')
      this.#unmatched.add(pattern)
    }
  }

  /** The translated offsets of each group. */
  async translate(): Promise<Checkpoint[]> {
    if (this.#groups === undefined) return []
    const { checkpoints, isComplete } =
      this.#groups.length === 0 ? { checkpoints: [], isComplete: true } : await this.#translate(this.#groups)
    if (isComplete && this.#hasAllGroups)
      this.#dueMs = this.#world.clock.monotonicMs() + readIntervalMs(this.#pair.settings, 'emit.checkpoints')
    this.#latest = checkpoints
    this.waitingSinceMs = undefined
    return checkpoints
  }

  /** Applies the latest checkpoints. Needs only the target cluster. */
  async syncLatest(): Promise<void> {
    await this.syncGroupOffsets(await this.#withinTargetLogs(this.#lastCheckpoints()))
  }

  #lastCheckpoints(): readonly Checkpoint[] {
    const isWanted = this.#pair.groupFilter()
    return this.#latest ?? [...this.#known.values()].filter(({ group }) => isWanted(group))
  }

  async #translate(groups: readonly GroupRef[]): Promise<{ checkpoints: Checkpoint[]; isComplete: boolean }> {
    const { values, errors } = await readGroupProgress(this.#source, groups, this.#isCopied)
    // The topic ids are read after the offsets, so that an offset in a recreated topic is never paired with the id of
    // the deleted topic.
    const topics = await this.#source.listTopics()
    const checkpoints: Translation[] = []
    const unpaired: SourcePosition[] = []
    for (const group of groups) {
      for (const committed of values.get(group.group)?.values() ?? []) {
        if (committed === null || !this.#isCopied(committed.topic)) continue
        const position = { ...committed, ...group, topicId: parseTopicId(topics.get(committed.topic)?.topicId) }
        const sync = this.#syncs.find(position, position.offset)
        if (sync) checkpoints.push({ ...this.#toCheckpoint(position, translateWith(sync, position.offset)), sync })
        else if (topics.has(position.topic)) unpaired.push(position)
      }
    }
    checkpoints.push(...(await this.#translateUnpaired(unpaired)))

    // Keep the last checkpoints of a group whose coordinator is temporarily unavailable in the source.
    const kept = this.#lastCheckpoints().filter(({ group }) => errors.get(group)?.retriable)
    const isComplete = !errors.values().some(({ retriable }) => retriable)
    return { checkpoints: await this.#withinTargetLogs(kept, checkpoints), isComplete }
  }

  /**
   * Drops checkpoints beyond the end of their target topic. The offset syncs and checkpoints of a deleted target topic
   * remain, and would move groups past the records of the recreated topic, so they lead to its start instead.
   */
  async #withinTargetLogs(
    earlier: readonly Checkpoint[],
    translated: readonly Translation[] = []
  ): Promise<Checkpoint[]> {
    if (earlier.length + translated.length + this.#known.size === 0) return []
    const existing = await this.#target.listTopics()
    const findCopyId = ({ topic }: Checkpoint) => parseTopicId(existing.get(topic)?.topicId)
    const checkpoints: Checkpoint[] = []
    for (const { sync, ...checkpoint } of translated) {
      const copyId = findCopyId(checkpoint)
      const isStale = copyId && sync && !(await this.#syncCheck.applies(sync, copyId))
      checkpoints.push({ ...checkpoint, ...(copyId && { copyId }), ...(isStale && { downstreamOffset: 0 }) })
    }
    for (const checkpoint of earlier) checkpoints.push(rewindIfReplaced(checkpoint, findCopyId(checkpoint)))
    const copies = checkpoints.filter(({ topic }) => existing.has(topic))
    const endOffset = await readOffsets(this.#target, copies, 'latest')
    for (const [name, known] of this.#known) {
      const rewound = rewindIfReplaced(known, findCopyId(known))
      if (rewound !== known) {
        this.#known.set(name, rewound)
        this.#rewound.set(name, rewound)
      } else if (known.downstreamOffset > (endOffset(known) ?? Number.POSITIVE_INFINITY)) this.#known.delete(name)
    }

    // An offset below the log start would make the consumer follow auto.offset.reset, and perhaps skip records.
    const startOffset = await readOffsets(this.#target, copies, 'earliest')
    return copies.flatMap((checkpoint) => {
      const [start, end] = [startOffset(checkpoint), endOffset(checkpoint)]
      if (start === undefined || end === undefined || checkpoint.downstreamOffset > end) return []
      return [{ ...checkpoint, downstreamOffset: Math.max(checkpoint.downstreamOffset, start) }]
    })
  }

  /**
   * Translates offsets that have no offset sync. A group with no record before its offset belongs at the start of the
   * target partition, which also covers empty partitions. The end offset would be incorrect, because producers may
   * already have moved to the target.
   */
  async #translateUnpaired(positions: readonly SourcePosition[]): Promise<Checkpoint[]> {
    if (positions.length === 0 || !mirrorSettings.get(this.#pair.settings, 'emit.offset-syncs.enabled')) return []
    const existing = await this.#target.listTopics()
    const toCopy = (position: SourcePosition) => ({ ...position, topic: this.#pair.copyName(position.topic) })
    const copied = positions.filter((position) => existing.has(toCopy(position).topic))
    const sourceStarts = await readOffsets(this.#source, copied, 'earliest')
    const sourceEnds = await readOffsets(this.#source, copied, 'latest')
    const copyStarts = await readOffsets(this.#target, copied.map(toCopy), 'earliest')
    this.#reader ??= new LogReader(this.#pair, this.#pair.sourceKafka)

    const checkpoints: Checkpoint[] = []
    for (const position of copied) {
      const [start, end, copyStart] = [sourceStarts(position), sourceEnds(position), copyStarts(toCopy(position))]
      if (start === undefined || end === undefined || copyStart === undefined) continue
      try {
        const consumed = await this.#reader.first({ ...position, start, end: Math.min(end, position.offset) })
        if (consumed === undefined) checkpoints.push(this.#toCheckpoint(position, copyStart))
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error
        this.#log(
          `group ${position.group} is not translated in ${topicPartitionKey(position)}: ${error.message}`,
          'WARN'
        )
      }
    }
    return checkpoints
  }

  #toCheckpoint(position: SourcePosition, downstreamOffset: number): Checkpoint {
    const { group, isShare, partition, offset: upstreamOffset, metadata, topicId } = position
    const topic = this.#pair.copyName(position.topic)
    const checkpoint = { group, topic, partition, upstreamOffset, downstreamOffset, metadata: metadata ?? '', topicId }
    return isShare ? { ...checkpoint, isShare } : checkpoint
  }

  /**
   * The checkpoints to publish. Translations get coarser as offset syncs are dropped, so a checkpoint moves backwards
   * only if its group or topic does. Rewound checkpoints replace the stored ones for readers that ignore topic ids.
   */
  changed(checkpoints: readonly Checkpoint[]): Checkpoint[] {
    const changed = checkpoints.filter((checkpoint) => {
      // The format has no group type, so every reader would create a consumer group under a share group's name.
      if (checkpoint.isShare) return false

      const last = this.#known.get(checkpointKey(checkpoint))
      const isComparable = last !== undefined && !isOtherTopic(last.topicId, checkpoint.topicId)
      if (isComparable && checkpoint.upstreamOffset >= last.upstreamOffset && !supersedes(checkpoint, last)) {
        // An idle group's checkpoint that was stored without the copy's id would otherwise never get it.
        const addsId = checkpoint.downstreamOffset === last.downstreamOffset && checkpoint.copyId && !last.copyId
        if (!addsId) return false
      }
      this.#known.set(checkpointKey(checkpoint), checkpoint)
      this.#rewound.delete(checkpointKey(checkpoint))
      return true
    })
    const rewound = [...this.#rewound.values()]
    this.#rewound.clear()
    return [...rewound, ...changed]
  }

  /** Applies the offsets to groups without members in the target cluster. Groups are never moved back. */
  async syncGroupOffsets(checkpoints: readonly Checkpoint[]): Promise<void> {
    const byGroup = Map.groupBy(checkpoints, ({ group }) => group)
    if (byGroup.size === 0) return
    const inUse = new Set((await this.#target.listGroups()).filter(isActive).map(({ groupId }) => groupId))
    const groups = Array.from(byGroup.values(), ([first]) => first)
    const { values, errors: unread } = await readGroupOffsets(this.#target, groups)
    for (const [group, translated] of byGroup) {
      const failure = unread.get(group)
      if (failure !== undefined)
        this.#log(
          `the offsets of group ${group} cannot be read at ${this.#pair.target}: ${explainError(failure)}`,
          'WARN'
        )
      if (inUse.has(group) || failure !== undefined) continue
      const committed = values.get(group)
      const ahead = translated.filter((checkpoint) => {
        const { offset = -1, metadata } = committed?.get(topicPartitionKey(checkpoint)) ?? {}
        const key = checkpointKey(checkpoint)
        if (checkpoint.metadata === (metadata ?? '')) this.#syncedMetadata.set(key, checkpoint.metadata)
        // Only a change in the source replaces metadata, because the group may have committed newer metadata here.
        if (checkpoint.metadata === this.#syncedMetadata.get(key)) return checkpoint.downstreamOffset > offset
        return supersedes(checkpoint, { downstreamOffset: offset, metadata: metadata ?? '' })
      })
      if (ahead.length === 0) continue
      const offsets = ahead.map(({ topic, partition, downstreamOffset, metadata }) => ({
        topic,
        partition,
        offset: downstreamOffset,
        metadata
      }))
      const altering = ahead[0].isShare
        ? this.#target.alterShareGroupOffsets(group, offsets)
        : this.#target.alterConsumerGroupOffsets(group, offsets)
      const { errors } = await altering.outcomes()
      for (const checkpoint of ahead) {
        if (!errors.has(topicPartitionKey(checkpoint)))
          this.#syncedMetadata.set(checkpointKey(checkpoint), checkpoint.metadata)
      }
      for (const [topicPartition, error] of errors)
        this.#log(
          `the offsets of group ${group} in ${topicPartition} could not be written at ${this.#pair.target}: ${explainError(error)}`,
          hasReason(error, 'PERMISSION_MISSING') ? 'WARN' : undefined
        )
    }
  }
}
