// The transaction log: transactions are records in a Raft log (packages/node/raft) in Kafka's file format, and snapshots of
// the tree replace the log before them. The transactions of one event loop iteration form one batch. A transaction is
// committed once a majority has it on disk, or for a standalone service, once it is on the local disk.
//
// The tree always reflects the whole log, including the uncommitted tail. The leader replays a transaction before
// appending it. If it loses leadership before the append, or a new leader truncates the log, the tree is reloaded.
import { assert, METADATA_TOPIC_ID, type Uuid, ZERO_UUID } from '@odradek/base'
import { PartitionRaftLog } from '@odradek/metadata/raft-log'
import { CommittedOffsetWriter, onLogCopied } from '@odradek/metadata/voter-files'
import { encodeBatch, iterateBatches } from '@odradek/protocol'
import {
  type ConnectToPeer,
  type LoadedRaftNode,
  MembershipHistory,
  type QuorumRequestContext,
  RaftNode,
  type RaftNodeOptions,
  SnapshotBatches,
  SnapshotStore
} from '@odradek/raft'
import { defaultLogConfig, type LogManager, type PartitionLog } from '@odradek/storage'
import type { TimerHandle } from '@odradek/world'
import type { DataTree } from './data-tree.ts'
import { JuteWriter } from './jute.ts'
import {
  CLUSTER_ID,
  type DirectoryOptions,
  hasLostLog,
  type LoadedTree,
  loadTree,
  openDirectory,
  readRequiredRecords,
  replayBatch,
  withWarningsOnly
} from './load-tree.ts'
import type { Member } from './settings.ts'
import { encodeTransaction, type Transaction } from './transactions.ts'
import { TreeCapture } from './tree-snapshot.ts'

const LOGGER = 'org.apache.zookeeper.server.persistence.FileTxnSnapLog'
/** Raft's fetch timeout, after which a follower starts an election. */
const LEADER_CONTACT_MS = 2_000
/** At this size, a batch is written without waiting for the end of the event loop iteration. */
const BATCH_BYTES = 4 * 1024 * 1024
const SEGMENT_BYTES = 64 * 1024 * 1024
const SNAPSHOT_SLICE = 1000
const SNAPSHOTS_KEPT = 2
const QUORUM = 'QUORUM'
const RETRY_MS = 20
/** Storing the committed offset is delayed by this long, so that a transaction does not cost a second write. */
const COMMITTED_OFFSET_MS = 500

export interface LogListener {
  /** Called once this server is the leader and its tree has every committed transaction. It may then append. */
  onActive(): void
  /** This server no longer leads. Uncommitted transactions may be lost. */
  onInactive(): void
  /** Everything up to this transaction is durable. */
  onCommitted(zxid: number): void
}

export interface TransactionLogOptions extends DirectoryOptions {
  /** The largest request. */
  readonly requestBytesMax: number
  /** The number of transactions between two snapshots. */
  readonly transactionsBetweenSnapshots: number
  /** The servers of the ensemble, including this one; empty for a standalone service. */
  readonly members: readonly Member[]
  readonly connect?: ConnectToPeer
}

/** A log's open files, with the tree and the Raft state that were read from them. */
export interface LoadedLog {
  readonly options: TransactionLogOptions
  readonly member: LoadedRaftNode
  readonly logs: LogManager
  readonly partition: PartitionLog
  readonly log: PartitionRaftLog
  readonly store: SnapshotStore
  readonly loaded: LoadedTree
}

export class TransactionLog {
  readonly #options: TransactionLogOptions
  readonly #logs: LogManager
  readonly #log: PartitionRaftLog
  readonly #store: SnapshotStore
  readonly #writer = new JuteWriter()
  readonly #listener: LogListener
  readonly #raft: RaftNode
  readonly #committedOffset: CommittedOffsetWriter
  #committedOffsetTimer: TimerHandle | undefined
  #tree: DataTree
  #pending: Buffer[] = []
  #pendingBytes = 0
  #isFlushDue = false
  /** Uncommitted batches: the offset after each, and its last transaction. */
  #uncommitted: { readonly endOffset: number; readonly zxid: number }[] = []
  #highWatermark = -1
  /** The start offset of this server's epoch, while it is the leader. */
  #epochStartOffset: number | undefined
  #isActive = false
  #committedZxid = -1
  #transactionsSince: number
  #captures = 0
  #writing: Promise<void> | undefined
  #reloading: Promise<void> | undefined
  /** Counts the events that require reloading the tree. */
  #truncations = 0
  #isClosed = false

  static async load(options: TransactionLogOptions): Promise<LoadedLog> {
    const { world, directory, nodeId, requestBytesMax } = options
    const logs = await openDirectory(options)
    try {
      const maxMessageBytes = Math.max(BATCH_BYTES, requestBytesMax) * 2
      const sizes = { maxMessageBytes, segmentBytes: Math.max(SEGMENT_BYTES, maxMessageBytes) }
      const config = { ...defaultLogConfig, ...sizes, retentionMs: -1, durability: 'sync' as const }
      const isAlone = options.members.length <= 1
      const required = await readRequiredRecords(options, isAlone)
      const partition = await logs.openMetadataLog(directory, config, METADATA_TOPIC_ID, required)
      const log = new PartitionRaftLog(partition)
      const store = await SnapshotStore.open(world.disk, partition.path)
      const loaded = await loadTree(world, store, log)
      const member = await RaftNode.load({
        ...quorumOptions(options),
        log,
        directory: partition.path,
        snapshotEpoch: store.latest?.epoch ?? 0,
        snapshots: store,
        hasLostLog: !isAlone && (await hasLostLog(partition)),
        node: { id: nodeId, directoryId: logs.directories()[0].directoryId as Uuid }
      })
      return { options, logs, partition, log, store, loaded, member }
    } catch (error) {
      await logs.shutdown({ clean: false })
      throw error
    }
  }

  constructor({ options, logs, partition, log, store, loaded, member }: LoadedLog, listener: LogListener) {
    this.#listener = listener
    this.#options = options
    this.#logs = logs
    this.#log = log
    this.#store = store
    this.#committedOffset = new CommittedOffsetWriter(partition)
    this.#tree = loaded.tree
    this.#transactionsSince = loaded.transactionsSince
    this.#raft = new RaftNode(member, {
      onLeader: (_, epochStartOffset) => {
        this.#epochStartOffset = epochStartOffset
        this.#activate()
      },
      onResigned: () => this.#resign(),
      onHighWatermark: (offset) => {
        this.#highWatermark = offset
        this.#committedOffsetTimer ??= options.world.timers.schedule(COMMITTED_OFFSET_MS, () =>
          this.#storeCommittedOffset()
        )
        if (this.#isActive) this.#commit()
        else this.#activate()
      },
      onAppended: (batches) => this.#follow(batches),
      onLogCopied: () => void onLogCopied(partition),
      onTruncated: () => this.#reload(),
      onSnapshotInstalled: () => this.#reload(),
      onFailed: (error) => options.world.halt('The transaction log failed', error)
    })
  }

  get tree(): DataTree {
    return this.#tree
  }

  /** Everything up to this transaction is durable. */
  get committedZxid(): number {
    return this.#committedZxid
  }

  /** The id of a leader that responds, or -1. Raft remembers a lost leader until a majority elects the next one. */
  get leaderId(): number {
    return this.#raft.leaderlessMs < LEADER_CONTACT_MS ? this.#raft.leaderId : -1
  }

  /** Takes part in elections from now on. A standalone service leads at once. */
  start(): void {
    this.#raft.start()
  }

  /** Handles a Raft request from another server. */
  handleQuorumRequest(apiKey: number, request: unknown, context: QuorumRequestContext): Promise<object> {
    return this.#raft.handle(apiKey, request, context)
  }

  /** Appends a transaction that was just replayed in the tree. */
  append(transaction: Transaction): void {
    assert(this.#isActive, 'only a leader with all committed transactions appends')
    const value = encodeTransaction(this.#writer, transaction)
    this.#pending.push(value)
    this.#pendingBytes += value.length
    if (this.#pendingBytes >= BATCH_BYTES) this.#flush()
    else if (!this.#isFlushDue) {
      this.#isFlushDue = true
      this.#options.world.timers.defer(() => {
        this.#isFlushDue = false
        this.#flush()
      })
    }
  }

  /** Flushes and closes the log. */
  async close(): Promise<void> {
    this.#flush()
    this.#isClosed = true
    await this.#writing
    this.#raft.resign()
    await this.#raft.whenPersisted()
    await this.#reloading
    this.#storeCommittedOffset()
    await this.#committedOffset.close()
    await this.#log.close()
    await this.#logs.shutdown({ clean: true })
  }

  #storeCommittedOffset(): void {
    this.#committedOffsetTimer?.cancel()
    this.#committedOffsetTimer = undefined
    this.#committedOffset.advance(this.#highWatermark)
  }

  // ---- leader

  #activate(): void {
    const start = this.#epochStartOffset
    if (this.#isActive || start === undefined || this.#reloading !== undefined || this.#highWatermark <= start) return
    this.#isActive = true
    this.#committedZxid = this.#tree.lastZxid
    this.#listener.onActive()
  }

  #resign(): void {
    const hasUnwritten = this.#pending.length > 0
    this.#epochStartOffset = undefined
    this.#pending = []
    this.#pendingBytes = 0
    this.#uncommitted = []
    if (this.#isActive) {
      this.#isActive = false
      this.#listener.onInactive()
    }
    if (hasUnwritten) void this.#reload()
  }

  #flush(): void {
    if (this.#pending.length === 0 || this.#isClosed) return
    const records = this.#pending.map((value) => ({ value }))
    this.#pending = []
    this.#pendingBytes = 0
    const batch = encodeBatch({ timestamp: this.#options.world.clock.now(), records })
    this.#uncommitted.push({ endOffset: this.#raft.logEndOffset + records.length, zxid: this.#tree.lastZxid })
    this.#raft.append(batch, records.length)
    this.#count(records.length)
  }

  #commit(): void {
    let zxid = -1
    while (this.#uncommitted.length > 0 && this.#uncommitted[0].endOffset <= this.#highWatermark) {
      zxid = (this.#uncommitted.shift() as { zxid: number }).zxid
    }
    if (zxid < 0) return
    assert(zxid >= this.#committedZxid, 'transactions are committed in their order')
    this.#committedZxid = zxid
    this.#listener.onCommitted(zxid)
  }

  // ---- follower

  #follow(batches: readonly Buffer[]): void {
    // The running reload reads these batches from the log.
    if (this.#reloading !== undefined) return
    let count = 0
    for (const bytes of batches) {
      for (const batch of iterateBatches(bytes)) count += replayBatch(this.#tree, batch)
    }
    this.#count(count)
  }

  /** Reloads the tree, because it contains transactions that are no longer in the log. */
  async #reload(): Promise<void> {
    this.#truncations++
    if (this.#isClosed) return
    this.#reloading ??= this.#load().catch((error: unknown) =>
      this.#options.world.halt('The transactions cannot be loaded again', error)
    )
    await this.#reloading
  }

  async #load(): Promise<void> {
    const { world } = this.#options
    for (let failures = 0; !this.#isClosed;) {
      const truncations = this.#truncations
      let loaded: LoadedTree | undefined
      try {
        loaded = await loadTree(world, this.#store, this.#log)
      } catch (error) {
        // The log may have been truncated during the read.
        if (truncations === this.#truncations && ++failures === 10) throw error
        await new Promise<void>((resolve) => world.timers.schedule(RETRY_MS, resolve))
      }
      if (loaded === undefined || truncations !== this.#truncations || loaded.endOffset !== this.#log.logEndOffset)
        continue
      this.#tree = loaded.tree
      this.#transactionsSince = loaded.transactionsSince
      // Finish the reload synchronously, so that no batch can arrive in between.
      this.#reloading = undefined
      this.#activate()
      return
    }
  }

  // ---- snapshots

  #count(transactions: number): void {
    this.#transactionsSince += transactions
    if (this.#transactionsSince < this.#options.transactionsBetweenSnapshots || this.#writing !== undefined) return
    this.#transactionsSince = 0
    const { logger } = this.#options.world
    // A failed snapshot is only logged, because the log still has all transactions.
    const failed = (error: unknown): void =>
      logger.log('ERROR', LOGGER, 'A snapshot could not be written; the log is kept instead', error)
    this.#writing = this.#writeSnapshot()
      .catch(failed)
      .finally(() => {
        this.#writing = undefined
      })
  }

  async #writeSnapshot(): Promise<void> {
    const { world } = this.#options
    const store = this.#store
    const id = { offset: this.#log.logEndOffset, epoch: this.#log.lastEpoch }
    const truncations = this.#truncations
    const isWanted = (): boolean => !this.#isClosed && truncations === this.#truncations
    const capture = new TreeCapture(this.#tree, ++this.#captures)
    try {
      const file = await store.create(id)
      try {
        const batches = new SnapshotBatches(id, world.clock.now())
        await file.append(batches.header({ lastContainedLogTimestamp: world.clock.now(), membership: undefined }))
        for (
          let values = capture.next(SNAPSHOT_SLICE);
          values !== undefined && isWanted();
          values = capture.next(SNAPSHOT_SLICE)
        )
          await file.append(batches.records(values))
        await file.append(batches.footer())
        // A snapshot contains only committed transactions.
        while (this.#highWatermark < id.offset && isWanted())
          await new Promise<void>((resolve) => world.timers.schedule(5, resolve))
        if (!isWanted()) {
          await file.abandon()
          return
        }
        await file.finish()
      } catch (error) {
        await file.abandon().catch(() => undefined)
        throw error
      }
    } finally {
      capture.end()
    }
    for (const old of store.ids.slice(0, -SNAPSHOTS_KEPT)) await store.delete(old)
    if (store.ids.length === SNAPSHOTS_KEPT) await this.#log.deleteBefore(store.ids[0].offset)
  }
}

function quorumOptions({
  world,
  nodeId,
  members,
  connect
}: TransactionLogOptions): Pick<RaftNodeOptions, 'world' | 'memberships' | 'clusterId' | 'connect' | 'listenerName'> {
  const alone = [{ id: nodeId, endpoints: [] }]
  // If this server's own host is a wildcard, advertise no address, so that the others use the address in their config
  // files.
  const quorumEndpoints = ({ id, host, quorumPort: port }: Member) =>
    id === nodeId && /^[0.:]+$/.test(host) ? [] : [{ name: QUORUM, host, port }]
  const voters =
    members.length === 0 ? alone : members.map((member) => ({ id: member.id, endpoints: quorumEndpoints(member) }))
  const versions = { directoryId: ZERO_UUID, minSupportedVersion: 0, maxSupportedVersion: 0 }
  const membership = { kraftVersion: 0, voters: voters.map((voter) => ({ ...voter, ...versions })) }
  const memberships = new MembershipHistory({ offset: -1, membership })
  return { world: withWarningsOnly(world), memberships, clusterId: CLUSTER_ID, connect, listenerName: QUORUM }
}
