// One of two replicas on a simulated disk. A log is written as a text, with one offset for each letter, which is the
// key of its record. A capital is a tombstone. `|` rolls, `^` begins a leader epoch, and `_` is an unused offset. `x`
// and `y` belong to a transaction, which `~` aborts and `!` commits. `read` returns such a text, with `?` for an offset
// that fails and `-` for one that was given up. Letters in parentheses are one batch.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  decodeRecords,
  encodeBatch,
  encodeEndTransactionMarker,
  iterateBatches,
  type RecordBatch
} from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import { sleep } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import type { StorageLimits } from '../../src/directory/storage-node.ts'
import {
  type DamagedRange,
  type FindOwner,
  inspect,
  type LogConfig,
  LogManager,
  offsetName,
  type PartitionLog,
  type ReadCopy,
  type RemoteRecords,
  repairLog,
  scrubSegment
} from '../../src/index.ts'
import { parseEndTxnMarker } from '../../src/producers/control-record.ts'
import { type DiskCall, DiskHooks } from '../hooked-disk.ts'
import { createLog, logConfig, TOPIC_ID } from '../support.ts'

const TIME = 4_000_000_000_000
export const FOLDER = '/data/topic-0'
export const INDEXED = ['.log', '.index', '.timeindex', '.txnindex', '.snapshot']
export const COMPACT = { isCompact: true }
export const TIER = { isCopying: true, localRetentionMs: -1, localRetentionBytes: 1, copyLagMs: 0, copyLagBytes: 0 }
export const TIERED = { isRemoteStorageEnabled: true, tier: TIER }

/** The last call of the disk before a log that starts above offset 0 is swapped for its copy in /other. */
export const BEFORE_SWAP: DiskCall = { operation: 'write', path: /other.log-start/ }

const unavailable = () => Promise.reject(new Error('the store has no records'))
export const EMPTY_STORE: RemoteRecords = {
  poll: () => assert.fail('the store has no records'),
  read: unavailable,
  abortedTransactions: unavailable,
  offsetForTimestamp: unavailable,
  offsetOfMaxTimestamp: unavailable,
  lastCopiedOffset: async () => -1,
  readCopy: async () => undefined,
  offload() {},
  async scrub() {},
  async giveUp() {}
}

export const span = (startOffset: number, endOffset: number) => ({ startOffset, endOffset })
export const pathAt = (offset: number, suffix = '.log'): string => `${FOLDER}/${offsetName(offset)}${suffix}`
export const diskError = (code: string, path?: string): Error => Object.assign(new Error(code), { code, path })

/** A number stands for the start of a segment. */
function* parse(text: string, baseOffset = 0, partitionLeaderEpoch = 0): Generator<Buffer | number> {
  const producer = { producerId: 1, producerEpoch: 0 }
  for (const [token, letters = token] of text.matchAll(/\((\w+)\)|./g)) {
    const [letter] = letters
    const header = { baseOffset, partitionLeaderEpoch, timestamp: TIME + baseOffset }
    const records = Array.from(letters, (each, index) => ({
      key: each.toLowerCase(),
      value: each === each.toLowerCase() ? 'v' : null,
      timestamp: header.timestamp + index
    }))
    const transaction = 'xy'.includes(records[0].key) && { ...producer, baseSequence: 0, isTransactional: true }
    if (letter === '|') yield baseOffset
    else if (letter === '^') partitionLeaderEpoch++
    else if ('~!'.includes(letter))
      yield encodeEndTransactionMarker({
        ...header,
        ...producer,
        coordinatorEpoch: 0,
        type: letter === '~' ? 'ABORT' : 'COMMIT'
      })
    else if (letter !== '_') yield encodeBatch({ ...header, ...transaction, records })
    if (!'|^'.includes(letter)) baseOffset += letters.length
  }
}

export const encode = (text: string): Buffer[] => [...parse(text)].filter((each) => typeof each !== 'number')

/** Another replica, which returns one batch at a time and fails at a `?`. */
export function copyOf(text: string): ReadCopy {
  const batches = iterateBatches(Buffer.concat(encode(text)))
  return async (offset) => {
    const batch = batches.find(({ nextOffset }) => nextOffset > offset)
    return batch && toLetter(batch) !== '?' ? batch.bytes() : undefined
  }
}

/** Like `copyOf`, and runs `step` during the read that follows `skip` others. */
export function interruptedCopy(text: string, step: () => Promise<unknown>, { skip = 0 } = {}): ReadCopy {
  const read = copyOf(text)
  let reads = 0
  return async (offset) => {
    if (reads++ === skip) await step()
    return read(offset)
  }
}

function toLetter(batch: RecordBatch, at = batch.baseOffset): string {
  if (batch.count === 0) return '-'
  if (batch.isControl) return parseEndTxnMarker(batch)?.isAbort ? '~' : '!'
  const { key, value } = decodeRecords(batch).find(({ offset }) => offset === at) ?? { key: '_', value: null }
  return value === null ? String(key).toUpperCase() : String(key)
}

export class Replica {
  readonly node: SimNode
  readonly hooks = new DiskHooks()
  config: LogConfig
  manager!: LogManager
  log!: PartitionLog
  logDirs = ['/data']
  limits: Partial<StorageLimits> = {}
  /** What the metadata says at the next start, where that differs from two replicas in the log's directory. */
  owner: Partial<NonNullable<ReturnType<FindOwner>>> = {}
  /** Apache Kafka has run before the next start. */
  isInherited = false
  /** The last start has reported a loss to the controller. */
  isReported = false
  suspicions = 0
  halts = 0

  static async open(sim: Simulation, text: string, config: Partial<LogConfig> = {}): Promise<Replica> {
    const replica = new Replica(sim.node(`node-${sim.nodes().length}`), logConfig({ indexIntervalBytes: 1, ...config }))
    await replica.start()
    await replica.write(text)
    return replica
  }

  private constructor(node: SimNode, config: LogConfig) {
    this.node = node
    this.config = config
  }

  get disk() {
    return this.node.world.disk
  }

  get segments() {
    return this.log.state.segments
  }

  get epochs(): string {
    return this.log.leaderEpochs.map(({ epoch, startOffset }) => `${epoch}@${startOffset}`).join(' ')
  }

  async start(): Promise<void> {
    const configFor = () => this.config
    const owner = { topicId: TOPIC_ID, directoryId: this.log?.directory.directoryId, replicaCount: 2, ...this.owner }
    this.isReported = false
    this.manager = await LogManager.open({
      world: { ...this.node.world, disk: this.hooks.wrap(this.disk), halt: () => void this.halts++ },
      logDirs: this.logDirs,
      limits: this.limits,
      nodeId: 1,
      clusterId: TOPIC_ID,
      configFor,
      deferLoading: true
    })
    if (this.isInherited) await this.manager.openMetadataLog('/data', logConfig(), TOPIC_ID)
    await this.manager.load(
      configFor,
      () => owner,
      async () => {
        this.isReported = true
      }
    )
    this.manager.node.onSuspect = () => this.suspicions++
    this.log = await createLog(this.manager, this.config)
  }

  /** `recover` has the checkpoints of a clean stop without its mark. */
  async restart(how: 'clean' | 'recover' | 'kill' | 'power-loss' = 'clean', meanwhile?: () => unknown): Promise<void> {
    if (how === 'clean' || how === 'recover') await this.manager.shutdown({ clean: true })
    else {
      this.node.crash(how)
      this.node.restart()
    }
    if (how === 'recover') await this.disk.unlink('/data/.kafka_cleanshutdown')
    await meanwhile?.()
    await this.start()
  }

  append(text: string): void {
    const { log } = this
    const now = this.node.world.clock.now()
    for (const each of parse(text, log.logEndOffset, Math.max(log.latestEpoch, 0)))
      if (typeof each === 'number') log.roll(now, each)
      else assert.equal(log.append(each, { origin: 'replication', leaderEpoch: 99, now }).errorCode, 0)
  }

  async write(text: string): Promise<void> {
    this.append(text)
    await this.log.flush()
    this.log.updateHighWatermark(this.log.logEndOffset)
    this.log.tail.clear()
  }

  async read(): Promise<string> {
    const { log } = this
    let text = ''
    for (let offset = log.logStartOffset; offset < log.logEndOffset; offset++) {
      const { errorCode, buffers } = await log.read(offset, { maxBytes: 1, minOneBatch: true, checksCrcs: true })
      const [batch] = iterateBatches(Buffer.concat(buffers))
      if (errorCode !== 0) text += '?'
      else text += batch?.baseOffset <= offset ? toLetter(batch, offset) : '_'
    }
    return text
  }

  async aborted(): Promise<string> {
    const txns = await this.log.abortedTransactions(0, this.log.logEndOffset)
    return txns.map(({ firstOffset, lastOffset }) => `${firstOffset}-${lastOffset}`).join(' ')
  }

  /** Byte 7 is in the base offset, byte 15 in the leader epoch, and the default in the record. */
  flip(offset: number, { byte = 62, bit = 0 } = {}): void {
    const { storage } = this.node
    const { path } = this.segments[this.log.state.segmentIndexFor(offset)].file
    storage.flipBit(
      path,
      iterateBatches(storage.peek(path)).find(({ baseOffset }) => baseOffset === offset)!.position + byte,
      bit
    )
  }

  async remove(offset: number, suffixes = INDEXED): Promise<void> {
    for (const suffix of suffixes)
      if (await this.disk.exists(pathAt(offset, suffix))) await this.disk.unlink(pathAt(offset, suffix))
    await this.disk.syncDir(FOLDER)
  }

  async addDirectory(): Promise<void> {
    this.logDirs = ['/data', '/other']
    await this.restart()
  }

  async move(): Promise<void> {
    await this.manager.move(this.log.topicPartition, '/other')
    await this.manager.whenMoved(this.log.topicPartition)
  }

  async inspect(): Promise<void> {
    for (const segment of this.segments) await inspect(this.log, segment)
  }

  repair(copies: string[], givenUp: ReturnType<typeof span>[] = []): Promise<void> {
    return repairLog(this.log, { copies: copies.map(copyOf), givenUp })
  }

  /** Runs `step` before such a call of the disk. The test fails if that call never comes. */
  before(call: DiskCall, step: () => unknown): void {
    this.hooks.before(call, step)
  }

  /** Reads a segment as the scrubber does. Returns the batches whose leader epoch differs from the log's. */
  scrub(index = 0, pace: () => Promise<void> = async () => {}): Promise<DamagedRange[]> {
    return scrubSegment(this.log, this.segments[index], pace)
  }

  /** A repair has asked both replicas in vain, as `Repairs` notes it. */
  findNoCopy(): void {
    this.log.damage.onSearchFailed({ askedReplicas: [1, 2], includesIsr: true })
  }

  files(pattern: RegExp): string[] {
    return this.node.storage.list().filter((path) => pattern.test(path))
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.node.world, ms)
  }
}

export function replicaTest(
  name: string,
  text: string,
  steps: (replica: Replica) => Promise<unknown>,
  config: Partial<LogConfig> = {}
): void {
  test(name, async () => {
    const run = async (sim: Simulation): Promise<void> => {
      const replica = await Replica.open(sim, text, config)
      await steps(replica)
      assert.deepEqual(replica.hooks.unreached, [], 'each call of the disk that the test waits for has come')
    }
    await simulate({ seed: 1, disk: { slowChance: 0 } }, (sim) => sim.complete(run(sim), { maxEvents: 50_000 }))
  })
}
