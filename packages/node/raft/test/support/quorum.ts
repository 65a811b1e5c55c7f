// A metadata quorum in the simulated world: the real member, log, wire and disk of each node, and a client that
// appends.
import assert from 'node:assert/strict'
import { METADATA_TOPIC_ID, type Prng, randomUuid, type Uuid, ZERO_UUID } from '@odradek/base'
import { PartitionRaftLog } from '@odradek/metadata'
import {
  ApiKey,
  encodeBatch,
  type FetchResponse,
  type Input,
  type VoteRequest,
  type VoteResponse
} from '@odradek/protocol'
import { defaultLogConfig, LogManager, readMetaProperties, writeMetaProperties } from '@odradek/storage'
import { PeerConnection } from '@odradek/transport'
import type { World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import {
  decodeSnapshot,
  MembershipHistory,
  type QuorumMembership,
  RaftNode,
  SnapshotBatches,
  SnapshotStore,
  type Voter
} from '../../src/index.ts'
import { DEFAULT_QUORUM_SETTINGS } from '../../src/quorum-settings.ts'
import { decodeQuorumState } from '../../src/quorum-state.ts'
import { CheckedLog } from './checked-log.ts'
import { type Entry, QuorumOracle } from './quorum-oracle.ts'
import { PORT, serveQuorum } from './server.ts'

const DATA_DIR = '/data'
const CLUSTER_ID = 'Z29sZGVuLWNsdXN0ZXItMQ'
const LISTENER = 'CONTROLLER'

/** One run of a member's process, from its start to its crash. */
interface Life {
  readonly name: string
  readonly raft: RaftNode
  readonly log: CheckedLog
  readonly snapshots: SnapshotStore
}

export class QuorumMember {
  readonly id: number
  readonly node: SimNode
  /** The entry of this node in a voter set. */
  readonly voter: Voter
  /** The addresses of the next start, if they differ from those in `voter`. */
  advertised: Voter['endpoints'] | undefined
  life: Life | undefined
  lives = 0
  /** The process that is writing a snapshot; only one is written at a time. */
  writing: Life | undefined

  constructor(id: number, node: SimNode, directoryId: Uuid) {
    const endpoints = [{ name: LISTENER, host: node.name, port: PORT }]
    this.id = id
    this.node = node
    this.voter = { id, directoryId, endpoints, minSupportedVersion: 0, maxSupportedVersion: 1 }
  }
}

export interface SimQuorumOptions {
  readonly voters: number
  readonly observers: number
  /** The log contains the voters, and may change them. */
  readonly isDynamic: boolean
  /** Observers join the voters by themselves. */
  readonly joinsQuorum: boolean
  /**
   * The percentage of requests that are duplicated, of those that are answered late, and of fetches with damaged
   * records.
   */
  readonly lateMessages?: number
  /** The size limit of fetches. A small one makes followers catch up in many steps. */
  readonly fetchBytesMax?: number
  /** Called when a member has been elected. */
  readonly onElected?: (member: QuorumMember) => void
}

export class SimQuorum {
  readonly sim: Simulation
  readonly oracle: QuorumOracle
  readonly members: readonly QuorumMember[]
  readonly #options: SimQuorumOptions
  /** The voters that members know before log and snapshot have newer ones. */
  readonly #configured: QuorumMembership
  readonly #random: Prng
  readonly #segmentBytes: number
  appended = 0
  isHealed = false

  constructor(sim: Simulation, options: SimQuorumOptions) {
    this.#options = options
    this.sim = sim
    this.#random = sim.prng.fork('quorum')
    this.#segmentBytes = this.#random.pick([2000, 1 << 20])
    const ids = Array.from({ length: options.voters + options.observers }, (_, index) => index + 1)
    const directoryId = (): Uuid =>
      randomUuid((size) => Buffer.from(Array.from({ length: size }, () => this.#random.below(256))))
    this.members = ids.map((id) => new QuorumMember(id, sim.node(`node-${id}`), directoryId()))
    const voters = this.members.slice(0, options.voters).map(({ voter }) => voter)
    this.oracle = new QuorumOracle(voters.map(({ id }) => id))
    this.#configured = options.isDynamic
      ? { kraftVersion: 1, voters }
      : { kraftVersion: 0, voters: voters.map((voter) => ({ ...voter, directoryId: ZERO_UUID })) }
    sim.addInvariant('an epoch has one leader', () => this.#checkLeaders())
  }

  get leader(): QuorumMember | undefined {
    const leading = this.members.filter(({ node, life }) => node.isAlive && life?.raft.isLeader)
    return leading.sort((a, b) => (b.life?.raft.epoch ?? 0) - (a.life?.raft.epoch ?? 0))[0]
  }

  bootAll(): void {
    for (const member of this.members) this.boot(member, member.node.world)
  }

  boot(member: QuorumMember, world: World): void {
    const { process } = member.node
    member.life = undefined
    this.#open(member, world).catch((error: unknown) => {
      if (process.isAlive) this.sim.fail(error)
    })
  }

  /** Crashes a member right before one of its next effects, and starts it again. */
  crashSoon(): void {
    const member = this.#random.pick(this.members)
    const { node } = member
    if (!node.isAlive) return
    node.crashAtEffect(this.#random.between(1, 80), this.#random.pick(['kill', 'power-loss']))
    this.sim.at(this.#random.between(100, 4000), 'restart', () => {
      node.cancelCrash()
      if (!node.isAlive) this.boot(member, node.restart())
    })
  }

  /** Appends through whatever node leads; the batch may be lost with it until it is committed. */
  append(): void {
    const raft = this.leader?.life?.raft
    if (raft === undefined) return
    const records = Array.from({ length: this.#random.between(1, 3) }, () => ({
      value: Buffer.from(`value ${++this.appended}`)
    }))
    raft.append(encodeBatch({ timestamp: 0, records }), records.length)
  }

  /** Runs until every live member has the leader's whole log, and all of it is committed. */
  async converge(maxVirtualMs: number): Promise<void> {
    await this.sim.run({ until: () => this.#isSettled(), maxVirtualMs })
    this.checkVoters()
  }

  /** Ends the faults of links and messages. */
  heal(): void {
    this.isHealed = true
    this.sim.network.heal()
  }

  /** K3: a member counts the voters that its log names. */
  checkVoters(): void {
    for (const { id, life, node } of this.members) {
      if (life === undefined || !node.isAlive || life.log.isCutting || life.log.logEndOffset === 0) continue
      const counted = life.raft.membership.voters.map((voter) => voter.id).sort()
      if (counted.length > 0)
        assert.deepEqual(counted, life.log.last.voters, `node ${id} counts other voters than its log names`)
    }
  }

  #lateMs(): number {
    const { lateMessages = 0 } = this.#options
    return !this.isHealed && this.#random.below(100) < lateMessages ? 2 ** this.#random.between(0, 14) : 0
  }

  #isSettled(): boolean {
    const end = this.leader?.life?.log.logEndOffset
    return end !== undefined && this.members.every(({ life }) => life !== undefined && life.raft.highWatermark === end)
  }

  async #open(member: QuorumMember, world: World): Promise<void> {
    const { disk } = world
    const { id } = member
    const meta = await readMetaProperties(disk, DATA_DIR)
    if (meta === undefined) {
      await disk.mkdir(DATA_DIR)
      // As in kafka-storage format, the folder is durable first: no later start syncs it once meta.properties exists.
      await disk.syncDir('/')
      const { directoryId } = member.voter
      await writeMetaProperties(disk, DATA_DIR, { clusterId: CLUSTER_ID, nodeId: id, directoryId })
    }
    const logs = await LogManager.open({
      world,
      logDirs: [DATA_DIR],
      nodeId: id,
      clusterId: CLUSTER_ID,
      configFor: () => defaultLogConfig
    })
    const config = {
      ...defaultLogConfig,
      retentionMs: -1,
      durability: 'sync' as const,
      segmentBytes: this.#segmentBytes
    }
    const partition = await logs.openMetadataLog(DATA_DIR, config, METADATA_TOPIC_ID)
    const snapshots = await SnapshotStore.open(disk, partition.path)
    const memberships = await this.#membershipsOf(member, snapshots)
    const log = await CheckedLog.open(
      { id, log: new PartitionRaftLog(partition), oracle: this.oracle },
      snapshots.latest,
      (batch) => memberships.read(batch)
    )
    const name = `node ${id}, life ${++member.lives}`
    const { fetchBytesMax = DEFAULT_QUORUM_SETTINGS.fetchBytesMax } = this.#options
    const loaded = await RaftNode.load({
      world,
      settings: { ...DEFAULT_QUORUM_SETTINGS, fetchBytesMax, snapshotBytesMax: fetchBytesMax },
      log,
      snapshots,
      directory: partition.path,
      snapshotEpoch: snapshots.latest?.epoch ?? 0,
      node: member.voter,
      endpoints: member.advertised ?? member.voter.endpoints,
      bootstrapServers: this.#options.isDynamic ? this.members.map(({ voter }) => voter.endpoints[0]) : [],
      joinsQuorum: this.#options.joinsQuorum,
      memberships,
      clusterId: CLUSTER_ID,
      listenerName: LISTENER,
      connect: ({ host, port }) => new PeerConnection({ world, host, port, clientId: `raft-client-${id}` })
    })
    const raft = new RaftNode(loaded, {
      onLeader: () => {
        log.checkHolds(this.oracle.committed)
        this.#options.onElected?.(member)
      },
      onResigned: () => undefined,
      onHighWatermark: () => undefined,
      onSnapshotInstalled: (snapshot) => log.behind(snapshot),
      onFailed: (error) => this.sim.fail(error)
    })
    const { process } = member.node
    const handle: RaftNode['handle'] = async (apiKey, request, context) => {
      const before = {
        epoch: raft.epoch,
        last: log.isCutting ? undefined : log.last,
        path: `${partition.path}/quorum-state`
      }
      const response = await raft.handle(apiKey, request, context)
      if (apiKey === ApiKey.VOTE && process.isAlive)
        this.#checkVote(member, before, request as VoteRequest, response as VoteResponse)
      if (apiKey === ApiKey.FETCH && this.#lateMs() > 0) this.#damage(response)
      return response
    }
    await serveQuorum(world, { handle }, { repeatAfterMs: () => this.#lateMs(), answerAfterMs: () => this.#lateMs() })
    member.life = { name, raft, log, snapshots }
    raft.start()
  }

  /** The initial membership of a node that was formatted as one of the first voters, or that has to find the quorum. */
  async #membershipsOf({ voter }: QuorumMember, snapshots: SnapshotStore): Promise<MembershipHistory> {
    const { latest } = snapshots
    const membership =
      latest === undefined ? undefined : decodeSnapshot(await snapshots.read(latest), snapshots.path(latest)).membership
    if (latest !== undefined && membership !== undefined)
      return new MembershipHistory({ offset: latest.offset - 1, membership })
    const isFirst = !this.#options.isDynamic || this.#configured.voters.includes(voter)
    return new MembershipHistory({
      offset: -1,
      membership: isFirst ? this.#configured : { kraftVersion: 1, voters: [] }
    })
  }

  /** Asks the leader to add or remove a voter. */
  async changeVoters(): Promise<void> {
    const { voter } = this.#random.pick(this.members)
    const raft = this.leader?.life?.raft
    if (raft === undefined) return
    const isVoter = raft.membership.voters.some(({ id }) => id === voter.id)
    const request = { clusterId: CLUSTER_ID, voterId: voter.id, voterDirectoryId: voter.directoryId }
    if (isVoter) await raft.handle(ApiKey.REMOVE_RAFT_VOTER, request, { apiVersion: 0 })
    else {
      const addition = {
        ...request,
        timeoutMs: 1000,
        listeners: voter.endpoints,
        ackWhenCommitted: this.#random.below(2) === 0
      }
      await raft.handle(ApiKey.ADD_RAFT_VOTER, addition, { apiVersion: 1 })
    }
  }

  /** Writes a snapshot of the records that a member knows to be committed, and deletes the log before it. */
  async snapshot(member: QuorumMember): Promise<void> {
    const { life } = member
    if (life === undefined || !member.node.isAlive || member.writing === life) return
    const { raft, log, snapshots } = life
    const offset = raft.highWatermark
    if (offset <= Math.max(snapshots.latest?.offset ?? 0, log.logStartOffset)) return
    const { chain, epoch } = log.chainBefore(offset)
    member.writing = life
    const batches = new SnapshotBatches({ offset, epoch }, 0)
    const file = await snapshots.create({ offset, epoch })
    await file.append(batches.header({ lastContainedLogTimestamp: 0, membership: raft.membershipBefore(offset) }))
    await file.append(batches.records([Buffer.from(chain)]))
    await file.append(batches.footer())
    await file.finish()
    await log.deleteBefore(offset)
    member.writing = undefined
  }

  /** Flips a bit in the fetched records: in the first offset, which no checksum covers, or in the last byte. */
  #damage({ responses }: Input<FetchResponse>): void {
    const partition = responses?.[0]?.partitions?.[0]
    const records = Buffer.concat([partition?.records ?? []].flat())
    if (partition === undefined || records.length === 0) return
    records[this.#random.pick([7, records.length - 1])] ^= 1
    Object.assign(partition, { records })
  }

  /**
   * K1, L2: a vote is for the voter's epoch or a later one, for a log that is not behind its own, and is on disk before
   * it leaves.
   */
  #checkVote(
    { id, node }: QuorumMember,
    own: { epoch: number; last: Entry | undefined; path: string },
    request: VoteRequest,
    response: VoteResponse
  ): void {
    if (response.topics?.[0]?.partitions[0].voteGranted !== true) return
    const [{ replicaId, replicaEpoch, preVote, lastOffsetEpoch, lastOffset }] = request.topics[0].partitions
    assert.ok(replicaEpoch >= own.epoch, `node ${id} of epoch ${own.epoch} votes in epoch ${replicaEpoch}`)
    const { epoch: lastEpoch = 0, nextOffset = 0 } = own.last ?? {}
    assert.ok(
      (lastOffsetEpoch - lastEpoch || lastOffset - nextOffset) >= 0,
      `node ${id} votes for node ${replicaId}, whose log is behind`
    )
    if (preVote) return
    this.oracle.vote(replicaEpoch, id, replicaId)
    const { durable } = node.storage.image.file(own.path)
    const bytes = Buffer.alloc(durable.size)
    durable.read(0, bytes, 0, bytes.length)
    const { epoch, votedId, leaderId } = decodeQuorumState(bytes, own.path)
    const isKept = epoch > replicaEpoch || (epoch === replicaEpoch && (votedId === replicaId || leaderId >= 0))
    assert.ok(isKept, `a power loss would let node ${id} vote again in epoch ${replicaEpoch}`)
  }

  #checkLeaders(): void {
    for (const { id, life, node } of this.members) {
      if (life === undefined || !node.isAlive || !life.raft.isLeader) continue
      this.oracle.lead(life.raft.epoch, { id, life: life.name }, () => life.log.last)
      assert.ok(life.raft.highWatermark <= life.log.logEndOffset)
    }
  }
}
