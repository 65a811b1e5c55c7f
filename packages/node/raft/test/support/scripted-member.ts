// Member 1 of a quorum whose other members the test plays. Each step of its log, its files and its owner can be held up
// or failed.
import assert from 'node:assert/strict'
import { METADATA_TOPIC, ZERO_UUID } from '@odradek/base'
import {
  BeginQuorumEpochRequest,
  ErrorCode,
  FetchRequest,
  iterateBatches,
  type MessageCodec,
  type RecordBatch
} from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import {
  type LoadedRaftNode,
  MembershipHistory,
  type Peer,
  type RaftListener,
  type RaftLogListener,
  RaftNode,
  type SnapshotId,
  type Voter
} from '../../src/index.ts'

export const directory = (id: number): string => Buffer.alloc(16, id).toString('base64url')
export const listeners = (host: string) => [{ name: 'C', host, port: 1 }]
export const voter = (id: number): Voter => ({
  id,
  directoryId: directory(id),
  endpoints: listeners(`n${id}`),
  minSupportedVersion: 0,
  maxSupportedVersion: 1
})
export const onlyPartition = (partition: object) => ({
  topics: [{ topicName: METADATA_TOPIC, name: METADATA_TOPIC, topic: METADATA_TOPIC, partitions: [partition] }]
})

/** The name of the first error in a response; 'waiting' without a response. */
export function errorName(response: object | undefined): string {
  if (response === undefined) return 'waiting'
  const code = Number(/"errorCode":(-?[1-9]\d*)/.exec(JSON.stringify(response))?.[1] ?? 0)
  return Object.entries(ErrorCode).find(([, value]) => value === code)?.[0] ?? ''
}

interface Sent {
  /** For example `Fetch n2`. */
  readonly name: string
  readonly body: unknown
  settle(reply: object): void
}

type Options = Partial<LoadedRaftNode> & {
  readonly voters?: readonly Voter[]
  readonly kraftVersion?: number
  /** The offsets of the log at the start. */
  readonly offsets?: object
}

export class ScriptedMember {
  readonly world = new VirtualWorld()
  readonly raft: RaftNode
  /** Requests without a response. */
  readonly sent: Sent[] = []
  /** The steps that have begun. */
  readonly steps: string[] = []
  /** The next step of that name waits for the promise. */
  readonly gates = new Map<string, Promise<void>>()
  readonly failures: unknown[] = []
  readonly snapshots = new Map<SnapshotId, Buffer>()
  batches: RecordBatch[] = []
  logListener: RaftLogListener | undefined
  openLines = 0

  constructor({ voters = [1, 2, 3].map(voter), kraftVersion = 1, offsets, ...options }: Options = {}) {
    const membership = {
      kraftVersion,
      voters: kraftVersion > 0 ? voters : voters.map((one) => ({ ...one, directoryId: ZERO_UUID }))
    }
    const listener: RaftListener = {
      onLeader() {},
      onResigned() {},
      onHighWatermark() {},
      onTruncated: () => this.#step('onTruncated'),
      onSnapshotInstalled: () => this.#step('onSnapshotInstalled'),
      onLogCopied: () => void this.#step('onLogCopied'),
      registeredHost: (id) => `registered${id}`,
      onFailed: (error) => this.failures.push(error)
    }
    const parts = {
      world: Object.assign(this.world, { disk: { writeFileAtomic: () => this.#step('persist') } }),
      node: { id: 1, directoryId: directory(1) },
      log: Object.assign(this.#createLog(), offsets),
      snapshots: this.#createSnapshots(),
      snapshotEpoch: 0,
      memberships: new MembershipHistory({ offset: -1, membership }),
      clusterId: 'ours',
      listenerName: 'C',
      connect: ({ host }: { host: string }) => this.#connect(host)
    }
    this.raft = new RaftNode(partial<LoadedRaftNode>({ ...parts, ...options }), listener)
    this.raft.start()
  }

  get voterHosts(): string {
    return this.raft.membership.voters.map(({ endpoints }) => endpoints[0].host).join()
  }

  waiting(pattern = /./): string[] {
    return this.sent.map(({ name }) => name).filter((name) => pattern.test(name))
  }

  hold(step: string): PromiseWithResolvers<void> {
    const gate = Promise.withResolvers<void>()
    this.gates.set(step, gate.promise)
    return gate
  }

  async pass(ms = 0): Promise<void> {
    await this.world.advance(ms)
    await new Promise(setImmediate)
  }

  /** Settles the last request of that name, and returns its body. */
  async reply(name: string, reply: object): Promise<unknown> {
    const index = this.sent.findLastIndex((sent) => sent.name === name)
    assert.ok(index >= 0, `${name} is not among ${this.waiting()}`)
    const [{ settle, body }] = this.sent.splice(index, 1)
    settle(reply)
    await this.pass()
    return body
  }

  /** The result gets its response when the member gives it. */
  async ask<Q>(codec: MessageCodec<Q>, body: object, apiVersion = codec.maxVersion): Promise<{ response?: object }> {
    const result: { response?: object } = {}
    void this.raft
      .handle(codec.apiKey as number, codec.create(body as never), { apiVersion })
      .then((response) => (result.response = response))
    await this.pass()
    return result
  }

  /** Member 2 leads the next epoch. */
  async follow(): Promise<this> {
    await this.ask(BeginQuorumEpochRequest, onlyPartition({ leaderId: 2, leaderEpoch: this.raft.epoch + 1 }))
    this.steps.length = 0
    const stale = this.sent.slice(0, -1).filter(({ name }) => name.startsWith('Fetch '))
    for (const sent of stale) this.sent.splice(this.sent.indexOf(sent), 1)
    return this
  }

  /** Member 2 responds to the fetch. */
  deliver(partition: object = {}): Promise<unknown> {
    const currentLeader = { leaderId: 2, leaderEpoch: this.raft.epoch }
    return this.reply('Fetch n2', { responses: [{ partitions: [{ currentLeader, highWatermark: -1, ...partition }] }] })
  }

  async lead({ isCommitted = true } = {}): Promise<this> {
    for (let turns = 0; turns < 50 && this.raft.role !== 'prospective'; turns++) await this.world.advance(500)
    for (const _ of ['pre-vote', 'vote'])
      await this.reply('Vote n2', onlyPartition({ leaderId: -1, leaderEpoch: this.raft.epoch, voteGranted: true }))
    if (isCommitted) await this.fetchBy(2)
    this.sent.length = 0
    return this
  }

  fetchBy(replicaId: number, partition: object = {}, request: object = {}): Promise<{ response?: object }> {
    const { epoch, logEndOffset: fetchOffset } = this.raft
    const position = {
      currentLeaderEpoch: epoch,
      lastFetchedEpoch: epoch,
      fetchOffset,
      replicaDirectoryId: directory(replicaId)
    }
    return this.ask(FetchRequest, { replicaId, ...onlyPartition({ ...position, ...partition }), ...request })
  }

  async #step(name: string): Promise<void> {
    this.steps.push(name)
    const gate = this.gates.get(name)
    this.gates.delete(name)
    await gate
  }

  #connect(host: string): Peer {
    this.openLines++
    return {
      close: () => this.openLines--,
      request: (request, response, body) =>
        new Promise((resolve, reject) => {
          const settle = (reply: object) =>
            reply instanceof Error ? reject(reply) : resolve(response.create(reply as never))
          this.sent.push({ name: `${request.name.replace('Request', '')} ${host}`, body, settle })
        })
    }
  }

  #createLog() {
    const keep = (batches: RecordBatch[]): void => {
      this.batches = batches
      log.logEndOffset = batches.at(-1)?.nextOffset ?? log.logStartOffset
      log.lastEpoch = batches.at(-1)?.partitionLeaderEpoch ?? 0
    }
    const log = {
      logStartOffset: 0,
      logEndOffset: 0,
      lastEpoch: 0,
      firstEpoch: { epoch: 1, startOffset: 0 },
      setListener: (listener: RaftLogListener) => (this.logListener = listener),
      updateHighWatermark() {},
      read: (offset: number, _: number, endOffset = Infinity) =>
        this.#step('read').then(() =>
          this.batches
            .filter(({ baseOffset }) => baseOffset >= offset && baseOffset < endOffset)
            .map((batch) => batch.bytes())
        ),
      endOffsetForEpoch: (epoch: number) => ({
        epoch,
        endOffset: this.batches.find((batch) => batch.partitionLeaderEpoch > epoch)?.baseOffset ?? log.logEndOffset
      }),
      append: (bytes: Buffer) => {
        keep([...this.batches, ...iterateBatches(bytes)])
        void this.#step('sync').then(() => this.logListener?.onSynced(log.logEndOffset))
      },
      truncateTo: (offset: number) =>
        this.#step('truncateTo').then(() => keep(this.batches.filter(({ nextOffset }) => nextOffset <= offset))),
      restartAt: async (offset: number) => {
        await this.#step('restartAt')
        log.logStartOffset = offset
        keep([])
      }
    }
    return log
  }

  #createSnapshots() {
    const { snapshots } = this
    const find = ({ offset }: SnapshotId) => [...snapshots].find(([id]) => id.offset === offset)?.[1] ?? assert.fail()
    return {
      get ids() {
        return [...snapshots.keys()]
      },
      get latest() {
        return this.ids.at(-1)
      },
      path: () => 'snapshot',
      read: async (id: SnapshotId) => find(id),
      stat: async (id: SnapshotId) => ({ size: find(id).length }),
      readPart: async (id: SnapshotId, position: number, length: number) =>
        find(id).subarray(position, position + length),
      delete: (id: SnapshotId) => this.#step('delete').then(() => snapshots.delete(id)),
      create: async (id: SnapshotId) => {
        const parts: Buffer[] = []
        return {
          append: (bytes: Buffer) => this.#step('write').then(() => parts.push(bytes)),
          finish: () => this.#step('finish').then(() => snapshots.set(id, Buffer.concat(parts))),
          abandon: () => this.#step('abandon')
        }
      }
    }
  }
}
