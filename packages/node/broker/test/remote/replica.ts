// One replica of a tiered partition without a broker: a real log, a simulated store, and the metadata topic in an
// array. A log is written as a text, with one offset for each letter. `|` rolls, and `^` begins a leader epoch. `x` and
// `y` are records of two transactional producers, `X` and `Y` abort them, and `!` commits `x`. `_` is an offset that
// compaction has removed. A digit is one batch with so many records.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertDeletable, type DeletionGrounds } from '@odradek/base'
import { type BrokerConfigName, type BrokerSettings, developmentProperties, loadBrokerConfig } from '@odradek/config'
import { encodeBatch, encodeEndTransactionMarker, iterateBatches } from '@odradek/protocol'
import type { IndexType, RemoteSegment, RemoteSegmentState, RemoteStorage } from '@odradek/remote'
import { SimulatedStore } from '@odradek/remote/sim'
import {
  defaultLogConfig,
  deleteOldSegments,
  type LogConfig,
  type LogHistory,
  LogManager,
  type PartitionLog,
  type TierConfig
} from '@odradek/storage'
import { simulate } from '@odradek/testkit'
import { sleep, type World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { AbandonedCopies, segmentUpdate } from '../../src/remote/copy/delete-segments.ts'
import { SegmentCopier } from '../../src/remote/copy/segment-copier.ts'
import { SegmentOffload } from '../../src/remote/copy/segment-offload.ts'
import { type MetadataLog, RemoteLogMetadataManager } from '../../src/remote/metadata/remote-log-metadata.ts'
import { SegmentChunks } from '../../src/remote/read/segment-chunks.ts'
import { RemoteTraffic } from '../../src/remote/remote-metrics.ts'
import { RemoteLimits, type RemoteServices } from '../../src/remote/remote-services.ts'
import { TieredPartition } from '../../src/remote/tiered-partition.ts'
import { CopyChecks } from '../../src/remote/verify/copy-checks.ts'
import type { DelayedFetch } from '../../src/replica/delayed-fetch.ts'

export const ID = { topic: 'orders', partition: 0, topicId: 'XNkZ0VXkR3WP0739P1Z0EQ' }
export const INTERVAL_MS = 30_000
const TIER = { isCopying: true, localRetentionMs: -1, localRetentionBytes: 0, copyLagMs: 0, copyLagBytes: 0 }

export const span = (startOffset: number, endOffset: number) => ({ startOffset, endOffset })
export const away = (): Promise<never> => Promise.reject(new Error('away'))
export const offsetsIn = ({ buffers }: { buffers: readonly Buffer[] }): number[] =>
  iterateBatches(Buffer.concat(buffers)).map(({ baseOffset }) => baseOffset)

/**
 * Runs `step` before the next call of a method, or before the one after `skipped` calls. A step that fails takes its
 * place.
 */
export function before<T extends object>(owner: T, name: keyof T, step: () => unknown, skipped = 0): void {
  const method = owner[name] as (...all: unknown[]) => unknown
  owner[name] = (async (...all: unknown[]) => {
    if (skipped-- === 0) await step()
    return method.apply(owner, all)
  }) as never
}

class ArrayTopic implements MetadataLog {
  id = 'AAAAAAAAAAAAAAAAAAAAAg'
  batches: Buffer[] = []
  start = 0
  open = async () => ({ id: this.id, partitions: { size: 1 } })
  startOffset = async () => this.start
  endOffset = async () => this.end
  read = async (_: number, offset: number) =>
    offset < this.start
      ? undefined
      : Buffer.concat(this.batches.filter((bytes) => iterateBatches(bytes)[0].nextOffset > offset))
  append = async (_: number, batch: Buffer) => {
    batch.writeBigInt64BE(BigInt(this.end))
    this.batches.push(batch)
  }

  get end(): number {
    return iterateBatches(this.batches.at(-1) ?? Buffer.alloc(0))[0]?.nextOffset ?? 0
  }
}

interface Shared {
  readonly sim: Simulation
  readonly store: SimulatedStore
  readonly topic: ArrayTopic
}

/** What tiered storage needs of a Partition. */
function createPartition(log: PartitionLog) {
  return {
    ...ID,
    log,
    errorCode: 0,
    isLeader: false,
    leaderId: 9,
    leaderEpoch: 5,
    events: [] as string[],
    fetchWaiters: new Set<Pick<DelayedFetch, 'end' | 'finish'>>(),
    checkLeader: (): number => 0,
    wakeFetches() {
      this.events.push('woken')
    },
    takeLateRole() {
      this.events.push('leads')
    },
    truncateFullyAndStartAt(offset: number, grounds: DeletionGrounds, history?: LogHistory) {
      assertDeletable({ startOffset: log.localLogStartOffset, endOffset: log.highWatermark }, grounds)
      return log.truncateFullyAndStartAt(offset, history)
    }
  }
}

export class Replica {
  readonly node: SimNode
  readonly world: World
  readonly store: SimulatedStore
  readonly topic: ArrayTopic
  readonly log: PartitionLog
  readonly partition: ReturnType<typeof createPartition>
  readonly storage: RemoteStorage
  readonly metadata: RemoteLogMetadataManager
  readonly services: RemoteServices
  readonly chunks: SegmentChunks
  readonly checks: CopyChecks
  readonly copier: SegmentCopier
  readonly offload: SegmentOffload
  readonly storeCheck = { checkBeforeCopy: async () => {}, checkLost: async () => {}, mayDelete: async () => true }
  /** Ends the leader epoch of `copier` and `offload`. */
  readonly ending = new AbortController()
  readonly closing = new AbortController()
  readonly signal = this.ending.signal
  readonly warnings: string[] = []
  suspicions = 0
  epoch = 0
  timestampAt = (offset: number): number => 1000 + offset
  readonly #shared: Shared
  /** A chunk has two batches, and a unit has one. A broker would refuse so small a cache. */
  readonly #settings: { -readonly [K in BrokerConfigName]?: BrokerSettings[K] } = {
    'odradek.remote.cache.bytes': 64 * 160
  }

  static async open(shared: Shared, text: string): Promise<Replica> {
    const nodeId = shared.sim.nodes().length + 1
    const node = shared.sim.node(`broker-${nodeId}`)
    const config = {
      ...defaultLogConfig,
      retentionMs: -1,
      indexIntervalBytes: 1,
      isRemoteStorageEnabled: true,
      tier: TIER
    }
    const manager = await LogManager.open({
      world: node.world,
      logDirs: ['/data'],
      nodeId,
      clusterId: ID.topicId,
      configFor: () => config
    })
    const replica = new Replica(shared, node, nodeId, await manager.create(ID, { topicId: ID.topicId, config }))
    await replica.write(text)
    await replica.metadata.catchUp(ID)
    return replica
  }

  private constructor(shared: Shared, node: SimNode, nodeId: number, log: PartitionLog) {
    const { world } = node
    const closing = this.closing.signal
    const properties = developmentProperties({ port: 9092, host: 'here', dataDir: '/data' })
    const { config } = loadBrokerConfig({ properties, overrides: { 'node.id': String(nodeId) } })
    const getDefault = config.get.bind(config)
    config.get = (name) => this.#settings[name] ?? getDefault(name)
    this.#shared = shared
    this.node = node
    this.world = world
    this.store = shared.store
    this.topic = shared.topic
    this.log = log
    this.partition = createPartition(log)
    this.storage = this.store.connect(world.timers)
    this.metadata = new RemoteLogMetadataManager(world, this.topic, { folder: '/data', closing })
    this.services = {
      world,
      config,
      closing,
      storage: this.storage,
      metadata: this.metadata,
      abandoned: new AbandonedCopies(),
      traffic: new RemoteTraffic(),
      log: { log: (_: string, kind: string) => this.warnings.push(kind) },
      limits: new RemoteLimits(world, config)
    }
    const own = { log, partition: ID, signal: this.signal }
    this.chunks = new SegmentChunks(this.services)
    this.checks = new CopyChecks(this.services, this.chunks, { ...own, onSuspicion: () => this.suspicions++ })
    this.copier = new SegmentCopier(this.services, this.storeCheck, own)
    this.offload = new SegmentOffload(this.services, this.storeCheck, {
      ...own,
      checks: this.checks,
      copier: this.copier
    })
  }

  /** Changes a setting of the broker. */
  set<K extends BrokerConfigName>(name: K, value: BrokerSettings[K]): void {
    this.#settings[name] = value
  }

  get segments() {
    return this.metadata.segments(ID)
  }

  get copies(): RemoteSegment[] {
    return this.segments.segments()
  }

  /** The first and last offsets of the copies. `?` marks an unfinished one, and `~` one that is being deleted. */
  get listed(): string {
    const marks: Record<string, string> = { COPY_SEGMENT_STARTED: '?', DELETE_SEGMENT_STARTED: '~' }
    return this.copies
      .map(({ startOffset, endOffset, state }) => `${startOffset}-${endOffset}${marks[state] ?? ''}`)
      .join(' ')
  }

  /** Another replica of the partition. */
  peer(text: string): Promise<Replica> {
    return Replica.open(this.#shared, text)
  }

  async copyFromPeer(text: string): Promise<void> {
    const { copier, log } = await this.peer(text)
    for (const segment of log.state.segments.slice(0, -1)) await copier.copy(segment)
    await this.metadata.catchUp(ID)
  }

  async write(text: string): Promise<void> {
    const { log } = this
    const now = this.world.clock.now()
    let offset = log.logEndOffset
    for (const letter of text) {
      if (letter === '|') log.roll(now, offset)
      else if (letter === '^') this.epoch++
      else if (letter === '_') offset++
      else {
        const options = { origin: 'replication', leaderEpoch: this.epoch, now } as const
        assert.equal(log.append(this.#batch(letter, offset), options).errorCode, 0)
        offset = log.logEndOffset
      }
    }
    await log.flush()
    log.updateHighWatermark(log.logEndOffset)
  }

  #batch(value: string, baseOffset: number): Buffer {
    const header = { baseOffset, partitionLeaderEpoch: this.epoch, timestamp: this.timestampAt(baseOffset) }
    const producer = { producerId: 'yY'.includes(value) ? 2 : 1, producerEpoch: 0 }
    if ('XY!'.includes(value))
      return encodeEndTransactionMarker({
        ...header,
        ...producer,
        coordinatorEpoch: 0,
        type: value === '!' ? 'COMMIT' : 'ABORT'
      })
    return encodeBatch({
      ...header,
      ...('xy'.includes(value) && { ...producer, baseSequence: 0, isTransactional: true }),
      records: Array.from({ length: Number(value) || 1 }, (_, at) => ({
        value,
        timestamp: this.timestampAt(baseOffset + at)
      }))
    })
  }

  configure(changes: Partial<LogConfig>, tier: Partial<TierConfig> = {}): void {
    this.log.updateConfig({ ...this.log.config, tier: { ...TIER, ...tier }, ...changes })
  }

  /** Deletes local segments without a look at the store. */
  async dropLocal(endOffset = this.log.state.activeSegment.baseOffset): Promise<void> {
    const { log } = this
    const { config, state } = log
    this.configure({}, { localRetentionBytes: Math.min(1, state.activeSegment.size) })
    state.copied(endOffset)
    await deleteOldSegments(log, { unwanted: [span(0, endOffset)] })
    log.updateConfig(config)
    assert.equal(log.localLogStartOffset, endOffset)
  }

  async tier(endOffset?: number): Promise<void> {
    await this.copier.copyAll()
    await this.dropLocal(endOffset)
  }

  parts(index: number): Map<IndexType | 'log', Buffer> {
    return this.store.segments.get(this.copies[index].segmentId)?.parts ?? assert.fail()
  }

  /** Returns the function that brings the object back. */
  lose(index: number, name: IndexType | 'log' = 'log'): () => void {
    const parts = this.parts(index)
    const bytes = parts.get(name)!
    parts.delete(name)
    return () => void parts.set(name, bytes)
  }

  /** A second call mends the batch. */
  flip(index: number, offset: number): void {
    const { buffer, end } = iterateBatches(this.parts(index).get('log')!).find(
      ({ baseOffset }) => baseOffset === offset
    )!
    buffer[end - 2] ^= 1
  }

  setState(index: number, state: RemoteSegmentState): Promise<void> {
    return this.metadata.publish([segmentUpdate(this.services, this.copies[index], state)], () => false)
  }

  /** Starts the tasks of a role. */
  start(role: 'leader' | 'follower' | 'elected'): TieredPartition {
    Object.assign(this.partition, {
      isLeader: role === 'leader',
      leaderId: role === 'follower' ? 9 : this.services.config.nodeId
    })
    return new TieredPartition(this.services, this.chunks, this.storeCheck, this.partition)
  }

  sleep(ms = 400): Promise<void> {
    return sleep(this.world, ms)
  }
}

export function replicaTest(name: string, text: string, steps: (replica: Replica) => Promise<unknown>): void {
  test(name, async () => {
    await simulate({ seed: 1, disk: { slowChance: 0 } }, (sim) => {
      const shared = { sim, store: new SimulatedStore(sim.prng.fork('store')), topic: new ArrayTopic() }
      return sim.complete(Replica.open(shared, text).then(steps), { maxVirtualMs: 2 * 86_400_000, maxEvents: 50_000 })
    })
  })
}
