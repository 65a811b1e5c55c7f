// MirrorSourceConnector: copies the records of topics into partitions with the same number, and publishes offset syncs.

import { hasReason, topicPartitionKey } from '@odradek/base'
import { type Consumer, type ConsumerRecord, KafkaError, type Producer, type TopicPartition } from '@odradek/client'
import {
  type ConnectObject,
  lagMetrics,
  type Metric,
  type Refusal,
  type SourceConnector,
  type SourceContext,
  type SourceRecord,
  sleep
} from '@odradek/connect'
import type { World } from '@odradek/world'
import { Notes } from './copies/notes.ts'
import { TombstoneWatch } from './copies/tombstone-watch.ts'
import { formatOffsetSync } from './formats.ts'
import { HeldPartitions } from './held-partitions.ts'
import { describeIncident, type Incident, incidentRecord } from './incidents.ts'
import { CopyMetrics } from './metrics/copy-metrics.ts'
import { stallMetric } from './metrics/stall.ts'
import { SyncPlan } from './offset-syncs.ts'
import { ClusterPair, checkPair, findIsolationLevel } from './pair.ts'
import { Poller } from './poller.ts'
import { retryStartup } from './schedule.ts'
import { mirrorSettings, taskSettings } from './settings.ts'
import { CHANGELOG_TOPIC } from './streams-topics.ts'
import { isOtherTopic, parseTopicId, topicIdHeaders, type WithTopicIds } from './topic-ids.ts'
import { TopicRefresher } from './topic-refresher.ts'

const POLL_MS = 500
/** The last offset of an idle partition is published after this time, even while other partitions are busy. */
const PENDING_SYNCS_MS = 2_000
/** The timeout for records that are still in flight when a task stops. Dropped records never arrive. */
const LAST_DELIVERIES_MS = 1_000
const CHECK_MS = 5_000
const UNKNOWN_LOG = { start: 0, end: Number.POSITIVE_INFINITY }

export function mirrorSource(world: World, version: string): SourceConnector {
  return {
    type: 'source',
    name: 'org.apache.kafka.connect.mirror.MirrorSourceConnector',
    aliases: ['MirrorSourceConnector', 'MirrorSource'],
    version,
    check: checkPair,
    // An uncompressed copy would reach its source's retention.bytes sooner. Every client can read gzip.
    compressesRecords: true,
    // Records of aborted transactions would be copied otherwise.
    isExactlyOnce: (settings) => findIsolationLevel(settings) !== 'read_uncommitted',
    checkOffsets(_, offsets) {
      for (const { partition, offset } of offsets) {
        if (offset === null) continue
        if (
          typeof partition.cluster !== 'string' ||
          typeof partition.topic !== 'string' ||
          !Number.isInteger(partition.partition)
        )
          throw new Error('A source partition needs the strings "cluster" and "topic", and the number "partition"')
        if (!Number.isInteger(offset.offset) || Number(offset.offset) < 0)
          throw new Error('A source offset needs the number "offset", which is not negative')
        if ((offset.topicId ?? null) !== null && parseTopicId(offset.topicId) === undefined)
          throw new Error(
            'The "topicId" of a source offset is the id that kafka-topics --describe shows; it is optional'
          )
      }
    },
    // Each task computes its partitions itself, so that new topics need no new task configs.
    tasks: (settings, maxTasks) =>
      Array.from({ length: maxTasks }, (_, index) => ({
        ...settings,
        'odradek.task': String(index),
        'odradek.tasks': String(maxTasks)
      })),
    async *read({ settings, signal, offsetOf, onDelivered, onRefused, onMetrics, log }) {
      if (!mirrorSettings.get(settings, 'enabled')) return
      const pair = new ClusterPair(world, settings)
      const replicator = new Replicator(world, pair, new Notes(pair.source, offsetOf), log)
      onDelivered((record, { offset }) => replicator.delivered(record, offset))
      onRefused?.((refusal) => replicator.refused(refusal))
      onMetrics?.(() => replicator.metrics())
      try {
        await retryStartup(world, { signal, log }, () => replicator.start())
        while (!signal.aborted) {
          const completed = await replicator.refresh(offsetOf)
          if (completed.length > 0) yield completed
          const batches = await replicator.poll(signal)
          if (batches.length === 0) replicator.emitPendingSyncs()
          for (const batch of batches) {
            replicator.yieldedMs = world.clock.monotonicMs()
            yield batch
            replicator.yieldedMs = undefined
          }
        }
      } finally {
        onMetrics?.(() => [])
        await replicator.close()
      }
    }
  }
}

type LogRange = { start: number; end: number }
type OffsetOf = SourceContext['offsetOf']

class Replicator {
  /** Set while the worker holds a batch, as during its transaction. The consumer keeps prefetching meanwhile. */
  yieldedMs: number | undefined
  readonly #world: World
  readonly #pair: ClusterPair
  readonly #log: SourceContext['log']
  readonly #refresher: TopicRefresher
  readonly #poller: Poller
  readonly #consumer: Consumer
  readonly #syncs: Producer | undefined
  readonly #held: HeldPartitions
  readonly #notes: Notes
  readonly #tombstones: TombstoneWatch
  readonly #copied: CopyMetrics
  /** Positions that were reset because they were out of range. They are kept until the log start offsets are known. */
  readonly #resets = new Map<string, TopicPartition & { readonly offset: number }>()
  readonly #recreations: SourceRecord[] = []
  readonly #plans = new Map<string, SyncPlan>()
  #assigned = new Set<string>()
  /** By partition, the monotonic time at which it was assigned. */
  #assignedMs = new Map<string, number>()
  /** By topic, its id in the last refresh. */
  #refreshedIds: ReadonlyMap<string, string | undefined> = new Map()
  /** By partition, the id of the topic that the consumer's position belongs to. */
  readonly #topicIds = new Map<string, string | undefined>()
  /**
   * By partition, the last replicated record of a position that has no topic id. The record is fetched again, to verify
   * that the topic has not been recreated.
   */
  readonly #probes = new Map<string, { offset: number; timestamp: number }>()
  /** Records that were read and are not delivered yet. */
  #inFlight = 0
  /** The number of partitions across all tasks. */
  #partitionCount = 0
  #nextPendingSyncsMs = 0
  /** Caches the partition of the last delivered record, which is usually also the partition of the next record. */
  #last: { readonly sourcePartition: ConnectObject; readonly plan: SyncPlan } | undefined

  constructor(world: World, pair: ClusterPair, notes: Notes, log: SourceContext['log']) {
    this.#world = world
    this.#pair = pair
    this.#log = log
    this.#refresher = new TopicRefresher(world, pair, notes, log)
    this.#consumer = pair.consumer(pair.sourceKafka, {
      onOffsetReset: (position) => this.#onOffsetReset(position)
    })
    this.#held = new HeldPartitions(world, this.#consumer)
    this.#notes = notes
    this.#tombstones = new TombstoneWatch(world, this.#consumer, notes)
    this.#copied = new CopyMetrics(world.clock)
    this.#poller = new Poller(world, this.#consumer, log)
    this.#syncs = mirrorSettings.get(pair.settings, 'emit.offset-syncs.enabled')
      ? pair.producer(pair.syncs.kafka)
      : undefined
  }

  async start(): Promise<void> {
    if (this.#syncs !== undefined)
      await this.#pair.createInternalTopic(
        this.#pair.syncs.kafka,
        this.#pair.syncs.topic,
        'offset-syncs.topic.replication.factor'
      )
    await this.#refresher.start()
  }

  metrics(): Metric[] {
    const { source, target, settings, task } = this.#pair
    // Strimzi's dashboard selects the lag by the end of Apache Kafka's client id, including the quote that JMX adds.
    const clientId = `"${source}->${target}|${settings.name}-${task}|replication-consumer"`
    const lag = () => this.#held.addWaiting(this.#consumer.lag())
    const nowMs = this.#world.clock.monotonicMs()
    const stall = stallMetric([
      this.#refresher.overdueMs,
      nowMs - (this.yieldedMs ?? nowMs),
      ...this.#held.agesMs(this.#assigned),
      ...this.#fetchAgesMs()
    ])
    return [...this.#copied.list(this.#pair), ...lagMetrics({ lag }, clientId), stall]
  }

  /** A deleted topic stays assigned until the next refresh, but has nothing to copy. */
  #fetchAgesMs(): number[] {
    const nowMs = this.#world.clock.monotonicMs()
    return this.#consumer.assignment().map((each) => {
      const assignedMs = this.#assignedMs.get(topicPartitionKey(each)) ?? nowMs
      return Math.min(this.#consumer.fetchedAgoMs(each) ?? 0, nowMs - assignedMs)
    })
  }

  /** Applies the last topic refresh. Returns offset-only records that add the topic id to stored offsets. */
  async refresh(offsetOf: OffsetOf): Promise<SourceRecord[]> {
    const found = this.#refresher.takeFound()
    if (found === undefined) return []

    this.#tombstones.retentionsMs = this.#refresher.tombstoneRetentionsMs
    const own = this.#ownPartitions(found)
    this.#restartRecreated(own)
    return await this.#assign(own, offsetOf)
  }

  /** A position at the end of a recreated topic fetches no record, from which the new id could be learned. */
  #restartRecreated(topicPartitions: readonly TopicPartition[]): void {
    const earlierIds = this.#refreshedIds
    this.#refreshedIds = new Map(this.#refresher.topicIds)
    for (const topicPartition of topicPartitions) {
      const name = topicPartitionKey(topicPartition)
      const [earlierId, topicId] = [earlierIds, this.#refreshedIds].map((ids) => ids.get(topicPartition.topic))
      // A fetch may have seen a newer id than the refresh.
      if (!this.#assigned.has(name) || this.#topicIds.get(name) !== earlierId || !isOtherTopic(earlierId, topicId))
        continue

      this.#topicIds.set(name, topicId)
      this.#seekToNewTopic(topicPartition, topicId)
    }
  }

  #ownPartitions(topics: ReadonlyMap<string, number>): TopicPartition[] {
    const all = [...topics].flatMap(([topic, partitions]) =>
      Array.from({ length: partitions }, (_, partition) => ({ topic, partition }))
    )
    this.#partitionCount = all.length
    const tasks = taskSettings.get(this.#pair.settings, 'odradek.tasks')
    return all.filter(({ topic, partition }) => (hashName(topic) + partition) % tasks === this.#pair.task)
  }

  async #assign(topicPartitions: readonly TopicPartition[], offsetOf: OffsetOf): Promise<SourceRecord[]> {
    const names = new Set(topicPartitions.map(topicPartitionKey))
    if (names.size === this.#assigned.size && [...names].every((name) => this.#assigned.has(name))) return []
    const before = this.#assigned
    const nowMs = this.#world.clock.monotonicMs()
    this.#assigned = names
    this.#assignedMs = new Map(Array.from(names, (name) => [name, this.#assignedMs.get(name) ?? nowMs]))
    this.#copied.retain(names)
    this.#consumer.assign(topicPartitions)
    const resumed = new Map<TopicPartition, ConnectObject>()
    for (const topicPartition of topicPartitions) {
      const name = topicPartitionKey(topicPartition)
      if (before.has(name)) continue
      const stored = await offsetOf(this.#sourcePartition(topicPartition))
      const earlierId = parseTopicId(stored?.topicId) ?? this.#topicIds.get(name)
      const topicId = this.#refresher.topicIds.get(topicPartition.topic)
      this.#topicIds.set(name, topicId ?? earlierId)
      this.#probes.delete(name)
      if (isOtherTopic(earlierId, topicId)) this.#seekToNewTopic(topicPartition, topicId)
      else if (stored === undefined) this.#tombstones.begin(topicPartition)
      else {
        resumed.set(topicPartition, stored)
        await this.#tombstones.resume(topicPartition)
      }
    }
    const logs = await this.#readLogRanges([...resumed.keys()])
    const completed = [...resumed].flatMap(([topicPartition, stored]) =>
      this.#resume(topicPartition, stored, logs.get(topicPartition))
    )
    this.#log(`copies ${topicPartitions.length} partitions of ${this.#pair.source} to ${this.#pair.target}`)
    return completed
  }

  #seekToNewTopic({ topic, partition }: TopicPartition, topicId: string | undefined): void {
    this.#log(`${topic}-${partition} belongs to a new topic of the same name, and is copied from its start`, 'WARN')
    if (CHANGELOG_TOPIC.test(topic)) {
      const recreation = { kind: 'recreation', offset: 0, topicId: topicId ?? null } as const
      this.#recreations.push(incidentRecord(this.#sourcePartition({ topic, partition }), recreation))
    }
    this.#tombstones.begin({ topic, partition })
    this.#held.forget({ topic, partition })
    this.#resets.delete(topicPartitionKey({ topic, partition }))
    this.#consumer.seekToBeginning([{ topic, partition }])
  }

  async #readLogRanges(topicPartitions: readonly TopicPartition[]): Promise<Map<TopicPartition, LogRange>> {
    if (topicPartitions.length === 0) return new Map()
    const options = { timeoutMs: CHECK_MS }
    try {
      const [starts, ends] = await Promise.all([
        this.#consumer.beginningOffsets(topicPartitions, options),
        this.#consumer.endOffsets(topicPartitions, options)
      ])
      return new Map(
        topicPartitions.map((topicPartition) => {
          const name = topicPartitionKey(topicPartition)
          return [topicPartition, { start: starts.get(name) ?? 0, end: ends.get(name) ?? UNKNOWN_LOG.end }]
        })
      )
    } catch (error) {
      this.#log(`the stored positions were not checked: ${(error as Error).message}`, 'WARN')
      return new Map()
    }
  }

  /**
   * Resumes after a stored offset. If the offset has no topic id, returns a record that adds the id, because an idle
   * partition would otherwise never get one.
   */
  #resume(topicPartition: TopicPartition, stored: ConnectObject, log: LogRange | undefined): SourceRecord[] {
    const name = topicPartitionKey(topicPartition)
    const offset = Number(stored.offset)
    const position = offset + 1
    const { start, end } = log ?? UNKNOWN_LOG
    if (position > end)
      this.#log(`${name} ends before the stored position ${position}; its topic may have been created again`, 'WARN')
    // An operator may alter the offset and leave the other fields as they were.
    const isProbed = stored.timestampAt === stored.offset && log !== undefined && offset >= start && offset < end
    if (isProbed) this.#probes.set(name, { offset, timestamp: Number(stored.timestamp) })
    // The consumer may have fetched from its default position while the stored position was being read. That reset is
    // not a gap.
    this.#resets.delete(name)
    this.#consumer.seek(topicPartition, isProbed ? offset : position)
    const topicId = this.#topicIds.get(name)
    if (topicId === undefined || topicId === stored.topicId || isProbed || log === undefined || position > end)
      return []
    return [
      { partition: this.#sourcePartition(topicPartition), offset: { offset, topicId }, value: null, isOffsetOnly: true }
    ]
  }

  #sourcePartition({ topic, partition }: TopicPartition): ConnectObject {
    return { cluster: this.#pair.source, partition, topic }
  }

  async poll(signal: AbortSignal): Promise<SourceRecord[][]> {
    if (this.#assigned.size === 0) {
      await sleep(this.#world, POLL_MS, signal)
      return [this.#notes.takeRecords()].filter((batch) => batch.length > 0)
    }
    if (this.#world.clock.monotonicMs() >= this.#nextPendingSyncsMs) this.emitPendingSyncs()
    const refusals = this.#held.update(this.#assigned).map((each) => this.#report(...each))
    const records = await this.#poller.poll({
      timeoutMs: mirrorSettings.get(this.#pair.settings, 'consumer.poll.timeout.ms'),
      signal
    })
    const batches = this.#held.admit(this.#toTargetRecords(records))
    for (const copies of batches) {
      this.#inFlight += copies.length
      this.#copied.onRead(copies)
      this.#refresher.deliveries.onSent(copies)
    }
    const removals = this.#tombstones.check(records, (name) => this.#held.has(name))
    const incidents = [...refusals, ...this.#recreations.splice(0), ...removals.map((each) => this.#report(...each))]
    // A note may claim that the records of this poll are in the copy, so it follows them.
    return [incidents, await this.#findGaps(), ...batches, this.#notes.takeRecords()].filter(({ length }) => length > 0)
  }

  /** A probed record has already been replicated, so a gap can only start after it. */
  #onOffsetReset({ topic, partition, offset }: TopicPartition & { readonly offset: number }): void {
    const name = topicPartitionKey({ topic, partition })
    this.#resets.set(name, {
      topic,
      partition,
      offset: this.#probes.get(name)?.offset === offset ? offset + 1 : offset
    })
  }

  /**
   * Each gap is stored together with the position after it, or an idle partition would report the gap at every startup.
   */
  async #findGaps(): Promise<SourceRecord[]> {
    const resets = [...this.#resets.values()]
    this.#resets.clear()
    const logs = await this.#readLogRanges(resets)
    return resets.flatMap((reset) => {
      const name = topicPartitionKey(reset)
      const start = logs.get(reset)?.start
      if (start === undefined && this.#assigned.has(name)) this.#resets.set(name, reset)
      if (start === undefined || start <= reset.offset) return []
      const topicId = this.#topicIds.get(name)
      const offset = { offset: start - 1, ...(topicId !== undefined && { topicId }) }
      return [
        this.#report(reset, { kind: 'gap', from: reset.offset, offset: start - 1, atMs: this.#world.clock.now() }),
        { partition: this.#sourcePartition(reset), offset, value: null, isOffsetOnly: true }
      ]
    })
  }

  #report(topicPartition: TopicPartition, incident: Incident): SourceRecord {
    this.#log(describeIncident(topicPartitionKey(topicPartition), incident), 'WARN')
    return incidentRecord(this.#sourcePartition(topicPartition), incident)
  }

  refused(refusal: Refusal): void {
    const { error, record } = refusal
    const mayRecover =
      error instanceof KafkaError &&
      error.code === 'INVALID_TIMESTAMP' &&
      this.#refresher.onTimestampRejected(String(record.partition.topic), record.timestamp ?? Infinity)
    // A flow with no other partition to replicate fails, which is noticed sooner than a warning.
    if (error !== undefined && !mayRecover && this.#partitionCount === 1) throw error
    this.#inFlight--
    this.#held.onRefused(refusal)
  }

  /**
   * A topic may be recreated between a topic refresh and a fetch. The fetch position then belongs to the deleted topic.
   */
  #toTargetRecords(records: Iterable<ConsumerRecord>): SourceRecord[] {
    const copies: SourceRecord[] = []
    const restarted = new Set<string>()
    let last: ConsumerRecord | undefined
    let topicId: string | undefined
    for (const record of records) {
      const isSame =
        last?.partition === record.partition && last.topic === record.topic && last.topicId === record.topicId
      if (!isSame) {
        const name = topicPartitionKey(record)
        const earlierId = this.#topicIds.get(name)
        const probe = this.#probes.get(name)
        const isProbe = this.#probes.delete(name) && probe?.offset === record.offset
        if (isOtherTopic(earlierId, record.topicId) || (isProbe && probe.timestamp !== record.timestamp)) {
          this.#seekToNewTopic(record, record.topicId)
          restarted.add(name)
        }
        this.#topicIds.set(name, record.topicId ?? earlierId)
        if (isProbe || restarted.has(name)) continue
        topicId = record.topicId ?? earlierId
      }
      copies.push(this.#toTargetRecord(record, topicId, isSame ? copies.at(-1) : undefined))
      last = record
    }
    return copies
  }

  /** Records of one partition share their `partition` object, so that the worker serializes it only once. */
  #toTargetRecord(
    record: ConsumerRecord,
    topicId: string | undefined,
    previous: SourceRecord | undefined
  ): SourceRecord {
    const { topic, partition, offset, timestamp, rawKey, rawValue, headers } = record
    return {
      topic: previous?.topic ?? this.#pair.policy.remoteTopic(this.#pair.source, topic),
      topicPartition: partition,
      key: rawKey,
      value: rawValue,
      timestamp: timestamp < 0 ? null : timestamp,
      headers: headers.map(({ key, value }) => ({ name: key, schema: null, value })),
      partition: previous?.partition ?? this.#sourcePartition(record),
      offset: topicId === undefined ? { offset, timestamp, timestampAt: offset } : { offset, topicId }
    }
  }

  delivered(record: SourceRecord, downstreamOffset: number): void {
    const { partition: sourcePartition, offset } = record
    this.#inFlight--
    this.#held.onDelivered(record)
    this.#copied.onDelivered(record)
    this.#refresher.deliveries.onDelivered(record)
    if (this.#syncs === undefined || downstreamOffset < 0) return
    const topic = String(sourcePartition.topic)
    const partition = Number(sourcePartition.partition)
    if (sourcePartition !== this.#last?.sourcePartition) {
      const name = topicPartitionKey({ topic, partition })
      const topicId = parseTopicId(offset.topicId)
      const known = this.#plans.get(name)
      const plan =
        known !== undefined && known.topicId === topicId
          ? known
          : new SyncPlan(mirrorSettings.get(this.#pair.settings, 'offset.lag.max'), topicId)
      plan.copyId = this.#refresher.copyId(topic)
      this.#last = { sourcePartition, plan }
      this.#plans.set(name, plan)
    }
    const { plan } = this.#last
    const upstreamOffset = Number(offset.offset)
    if (plan.delivered(upstreamOffset, downstreamOffset))
      this.#emitSync({ topic, partition, topicId: plan.topicId, copyId: plan.copyId }, upstreamOffset, downstreamOffset)
  }

  #emitSync(topicPartition: TopicPartition & WithTopicIds, upstreamOffset: number, downstreamOffset: number): void {
    const bytes = formatOffsetSync({ ...topicPartition, upstreamOffset, downstreamOffset })
    this.#syncs
      ?.send(this.#pair.syncs.topic, { ...bytes, headers: topicIdHeaders(topicPartition), partition: 0 })
      .catch((error: Error) => {
        this.#log(
          `an offset could not be written to ${this.#pair.syncs.topic}; groups of ${topicPartition.topic} are translated with the next one: ${error.message}`,
          hasReason(error, 'PERMISSION_MISSING') ? 'WARN' : undefined
        )
      })
  }

  /**
   * Publishes an offset sync for the last delivered record of each partition, so that a group that has read everything
   * is translated exactly.
   */
  emitPendingSyncs(): void {
    this.#nextPendingSyncsMs = this.#world.clock.monotonicMs() + PENDING_SYNCS_MS
    for (const [name, plan] of this.#plans) {
      const pending = plan.takePending()
      const at = name.lastIndexOf('-')
      if (pending !== undefined)
        this.#emitSync(
          {
            topic: name.slice(0, at),
            partition: Number(name.slice(at + 1)),
            topicId: plan.topicId,
            copyId: plan.copyId
          },
          pending.upstream,
          pending.downstream
        )
    }
  }

  /**
   * Flushes the last offset syncs. Without them, the groups of an idle topic would have no offset in the target
   * cluster.
   */
  async close(): Promise<void> {
    const { clock } = this.#world
    const endMs = clock.monotonicMs() + LAST_DELIVERIES_MS
    while (this.#inFlight > 0 && clock.monotonicMs() < endMs) await sleep(this.#world, 10)
    this.emitPendingSyncs()
    await this.#syncs?.flush({ timeoutMs: 5000 }).catch(() => undefined)
    await Promise.all([this.#refresher.stop(), this.#pair.close()])
  }
}

function hashName(text: string): number {
  let hash = 0
  for (let i = 0; i < text.length; i++) hash = (hash * 31 + text.charCodeAt(i)) % 1_000_003
  return hash
}
