// A tiered partition under the faults of its brokers and of its store. No record is gone before its retention, every
// replica serves the same records and outcomes of transactions, and nothing is left in the store afterwards
// (tiered/oracle.ts checks after every event).

import assert from 'node:assert/strict'
import { createPrng, type Prng } from '@odradek/base'
import { CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import { DeleteTopicsRequest, ErrorCode, IncrementalAlterConfigsRequest } from '@odradek/protocol'
import { healthyStore } from '@odradek/remote/sim'
import { drawFaultPlan, type FaultKind, type PlannedFault, scheduleFaults, sweepSeeds } from '@odradek/testkit'
import { SimClient } from '@odradek/testkit/client'
import type { Simulation } from '@odradek/world/sim'
import type { Partition } from '../../packages/node/broker/src/replica/partition.ts'
import { aimFaults } from '../cluster/aimed-faults.ts'
import { DISASTER_SETTINGS } from '../cluster/disasters.ts'
import { FaultBudget } from '../cluster/fault-budget.ts'
import { ORDERS } from '../cluster/incident.ts'
import { operate, operationOf } from '../cluster/operator.ts'
import { hostOf, PORT, SimCluster, TOPIC } from '../cluster/sim-cluster.ts'
import { assertNodesHaveListedFiles } from '../cluster/unlisted-files.ts'
import { useZeroCopy } from '../cluster/zero-copy.ts'
import { CompactedTopic } from './compacted-topic.ts'
import { abortedBatches, History, type WrittenBatch } from './history.ts'
import { TieredOracle } from './oracle.ts'
import { fetchAll, fetchBatches, listOffset, TIERED_SETTINGS } from './requests.ts'
import { RottingStore, spoilSegment } from './rot.ts'

const FAULTS: readonly FaultKind[] = [
  'kill',
  'power-loss',
  'suspend',
  'partition',
  'cut',
  'reset',
  'disk-stall',
  'disk-full'
]
const STORE_FAULTS = [
  {},
  {},
  { isAway: true },
  { capacityBytes: 5_000 },
  { latencyMsMax: 400 },
  { failureChance: 0.1 },
  { lostResponseChance: 0.5 },
  { wrongBytesChance: 0.4 }
]
const TRANSACTIONAL_PRODUCERS = [1, 2]
const IDEMPOTENT_PRODUCER = 3

function drawMenu(seed: number, operation = operationOf(seed), faultsMs = 9_000) {
  const random = createPrng(seed).fork('menu')
  const kinds = FAULTS.filter(() => random.below(5) < 2)
  const meanIntervalMs = random.pick([700, 2_000])
  return {
    operation,
    faultsMs,
    /** The broker whose segments rot; 0 for none. */
    badDiskId: 0,
    faults: drawFaultPlan({
      seed,
      nodes: operation.nodes,
      kinds,
      untilMs: faultsMs,
      meanIntervalMs,
      maxDurationMs: 5_000
    }),
    aimed: random.pick([0, 3, 6]),
    /** Two replicas, of which one that is out of sync may lead. */
    isUnclean: seed % 4 === 0,
    losesAllDisks: seed % 4 === 1,
    retention: random.pick([
      { ms: -1, bytes: -1 },
      { ms: -1, bytes: -1 },
      { ms: 5_000, bytes: -1 },
      { ms: -1, bytes: 8_000 }
    ]),
    localRetention: random.pick<Record<string, string>>([
      { 'local.retention.ms': '300' },
      { 'local.retention.bytes': '1' }
    ]),
    deletesRecords: random.below(4) === 0,
    beginsAtLastTiered: random.below(3) === 0,
    ending: random.pick(['delete the topic', 'switch off', 'expire', 'expire'] as const)
  }
}

type Menu = Omit<ReturnType<typeof drawMenu>, 'faults'> & { readonly faults: readonly PlannedFault[] }

/** Replicas do not move, because that gives up a good copy on purpose. */
function drawRottingMenu(seed: number): Menu {
  const random = createPrng(seed).fork('rot')
  const { tasks, nodes, cluster } = operationOf(seed)
  const operation = {
    tasks: tasks.filter((task) => task !== 'move'),
    nodes: nodes.filter((node) => node !== 'broker4'),
    cluster: { ...cluster, brokers: 3, settings: { ...cluster.settings, 'log.cleaner.backoff.ms': '900' } }
  }
  const localRetention = { 'local.retention.ms': random.pick(['300', '1500']) }
  return {
    ...drawMenu(seed, operation, 4_000),
    localRetention,
    isUnclean: false,
    losesAllDisks: false,
    badDiskId: random.below(4)
  }
}

class Run {
  readonly #sim: Simulation
  readonly #cluster: SimCluster
  readonly #store: RottingStore
  readonly #menu: Menu
  readonly #random: Prng
  readonly #history = new History()
  readonly #oracle: TieredOracle
  /** Whether read_committed consumers have dropped a batch. */
  readonly #seenAsAborted = new Map<WrittenBatch, boolean>()

  static async start(sim: Simulation, menu: Menu): Promise<Run> {
    const { operation, isUnclean, retention } = menu
    const remoteStore = new RottingStore(sim.prng.fork('store'))
    const cluster = await SimCluster.start(sim, {
      ...operation.cluster,
      remoteStore,
      replicationFactor: isUnclean ? 2 : 3,
      topicConfigs: {
        ...menu.localRetention,
        'remote.storage.enable': 'true',
        'internal.segment.bytes': '1500',
        'retention.ms': String(retention.ms),
        'retention.bytes': String(retention.bytes),
        'min.insync.replicas': isUnclean ? '1' : '2',
        'unclean.leader.election.enable': String(isUnclean)
      },
      settings: {
        ...operation.cluster.settings,
        ...TIERED_SETTINGS,
        ...(menu.losesAllDisks && DISASTER_SETTINGS),
        'follower.fetch.last.tiered.offset.enable': String(menu.beginsAtLastTiered),
        'replica.lag.time.max.ms': '700',
        'broker.session.timeout.ms': '1500'
      }
    })
    if (isUnclean) cluster.oracles.length = 0
    useZeroCopy(cluster)
    return new Run(cluster, remoteStore, menu)
  }

  private constructor(cluster: SimCluster, store: RottingStore, menu: Menu) {
    this.#sim = cluster.sim
    this.#cluster = cluster
    this.#store = store
    this.#menu = menu
    this.#random = cluster.sim.prng.fork('load')
    this.#oracle = new TieredOracle(cluster, store, this.#history, { ...menu.retention, isUnclean: menu.isUnclean })
    cluster.sim.addInvariant('tiered records stay for their retention', () => this.#oracle.check())
  }

  async suffer(): Promise<void> {
    const [sim, cluster, random] = [this.#sim, this.#cluster, this.#random]
    const { operation, faults, aimed, deletesRecords } = this.#menu
    this.#repeat(120, () => this.#write())
    this.#repeat(2_500, () => (this.#store.conditions = { ...healthyStore, ...random.pick(STORE_FAULTS) }))
    if (deletesRecords) this.#repeat(6_000, () => this.#deleteRecords())
    this.#readAtRandom().catch((error: unknown) => sim.fail(error))
    operate(cluster, operation)
    const budget = new FaultBudget(cluster, 1)
    const plan = faults.map((fault) => ({ ...fault, atMs: fault.atMs + sim.nowMs }))
    scheduleFaults(
      sim,
      plan,
      (node) => cluster.serverOf(node).boot(),
      (fault) => !cluster.isHealed && budget.allows(fault)
    )
    await sim.advance(1_500)
    if (aimed > 0) aimFaults(cluster, budget, aimed)
    await sim.advance(this.#menu.faultsMs)
    cluster.heal()
    this.#store.conditions = { ...healthyStore }
  }

  /** D4: objects and segments rot during the other faults, and every replica serves all records afterwards. */
  async rot(): Promise<void> {
    const [sim, cluster, random] = [this.#sim, this.#cluster, this.#random]
    const { badDiskId: id } = this.#menu
    const compacted = new CompactedTopic(cluster)
    await compacted.open()
    this.#oracle.badDiskId = id
    // The oracle of the logs reads the files, and would report the rot itself.
    if (id > 0) cluster.oracles.length = 0
    const committed = new Set<WrittenBatch | undefined>()
    this.#repeat(100, () => {
      for (const { log, highWatermark } of this.#leaders())
        committed.add(this.#history.find(log.state.epochs.epochForOffset(highWatermark - 1), highWatermark))
    })
    this.#repeat(400, () => compacted.write(random))
    this.#repeat(1_000, () => this.#store.spoilOne(cluster, random, id))
    if (id > 0) this.#repeat(2_000, () => spoilSegment(cluster, random, { id, topic: random.pick([TOPIC, ORDERS]) }))
    await this.suffer()
    if (this.#menu.deletesRecords) sim.at(30_000, 'load', () => this.#finishDeletions())
    await this.settle()
    if (id > 0) await sim.complete(cluster.brokers[id - 1].server?.scrubber?.scrub() ?? assert.fail())
    await compacted.verify()
    await this.#until('all disks are free', () => this.#replicas().every((replica) => replica?.log.sizeInBytes === 0))
    // The other replicas learn of the last copy within a task interval.
    await sim.advance(700)
    for (const replica of this.#replicas()) {
      const { log } = replica ?? assert.fail()
      const kept = new Set(this.#history.batches(log))
      for (const batch of committed)
        if (batch && batch.nextOffset > this.#oracle.releasedOffset)
          assert.ok(kept.has(batch), `D4: ${describe(batch)} is gone`)
    }
  }

  #repeat(pauseMsMax: number, action: () => void): void {
    this.#sim.at(this.#random.below(pauseMsMax), 'load', () => {
      if (this.#cluster.isHealed) return
      action()
      this.#repeat(pauseMsMax, action)
    })
  }

  /** Also those that do not know yet that they were deposed. */
  #leaders(): Partition[] {
    return this.#cluster.brokers.flatMap(({ id, isUp }) => {
      const replica = isUp ? this.#cluster.replica(id) : undefined
      return replica?.checkLeader() === ErrorCode.NONE ? [replica] : []
    })
  }

  #write(): void {
    const random = this.#random
    for (const leader of this.#leaders()) {
      const producerId = random.below(30) === 0 ? IDEMPOTENT_PRODUCER : random.pick([-1, ...TRANSACTIONAL_PRODUCERS])
      const firstOffset = leader.log.state.producers.entry(producerId)?.currentTxnFirstOffset ?? -1
      const dataKind = TRANSACTIONAL_PRODUCERS.includes(producerId) ? 'transactional' : 'plain'
      const kind = firstOffset >= 0 && random.below(2 + 3 * producerId) < 2 ? this.#outcome(firstOffset) : dataKind
      const timestamp = leader.log.node.world.clock.now() - random.pick([0, 0, 0, random.below(2_000)])
      this.#history.append(leader, { kind, producerId, timestamp, recordCount: 1 + random.below(3) })
    }
  }

  /** A coordinator repeats its decision when a marker is truncated. Only an unclean election can make it forget one. */
  #outcome(firstOffset: number): 'commit' | 'abort' {
    return (this.#menu.isUnclean ? this.#random : createPrng(firstOffset)).pick(['commit', 'abort'] as const)
  }

  #deleteRecords(): void {
    for (const { log } of this.#leaders()) {
      const offset = this.#random.below(log.highWatermark + 1)
      this.#oracle.releasedOffset = Math.max(this.#oracle.releasedOffset, offset)
      log.advanceLogStartOffset(offset)
    }
  }

  /** A DeleteRecords that reached only the good copies has failed, and its sender repeats it. */
  #finishDeletions(): void {
    for (const { log } of this.#leaders())
      log.advanceLogStartOffset(Math.min(this.#oracle.releasedOffset, log.highWatermark))
  }

  /** A consumer that seeks, reads a little, and asks any replica. */
  async #readAtRandom(): Promise<void> {
    const random = this.#sim.prng.fork('reader')
    const { world } = this.#sim.node('reader')
    while (!this.#cluster.isHealed) {
      await new Promise<void>((resolve) => void world.timers.schedule(random.below(600), resolve))
      const id = random.pick(this.#cluster.registration().replicas)
      // Zero copy sends local bytes unchecked, and the consumer's own check refuses them.
      if (id === this.#menu.badDiskId) continue
      const client = await SimClient.connect(world, hostOf(id), PORT).catch(() => undefined)
      if (client === undefined) continue
      await this.#readSome(client, id, random).catch((error: unknown) => {
        if (error instanceof assert.AssertionError) throw error
      })
      client.close()
    }
  }

  async #readSome(client: SimClient, id: number, random: Prng): Promise<void> {
    const log = this.#cluster.replica(id)?.log
    const isCommitted = random.below(3) > 0
    let fetchOffset = random.below((log?.highWatermark ?? 0) + 1)
    for (let count = 0; count < 4; count++) {
      const wanted = { topic: TOPIC, fetchOffset, isCommitted, maxBytes: random.pick([1, 700, 5_000]) }
      const { errorCode, batches } = await fetchBatches(client, this.#history, wanted)
      const isKept = fetchOffset >= this.#oracle.releasedOffset && fetchOffset < (log?.localLogStartOffset ?? 0)
      const isSameReplica = log === this.#cluster.replica(id)?.log && log?.state.generation === 0
      if (isKept && isSameReplica) assert.notEqual(errorCode, ErrorCode.OFFSET_OUT_OF_RANGE, 'S1')
      for (const [batch, isAborted] of batches) {
        fetchOffset = batch.nextOffset
        if (!isCommitted || this.#menu.isUnclean) continue
        assert.equal(isAborted, this.#seenAsAborted.get(batch) ?? isAborted, `R1: offset ${batch.baseOffset}`)
        this.#seenAsAborted.set(batch, isAborted)
      }
    }
  }

  async #until(what: string, until: () => boolean): Promise<void> {
    await this.#sim.run({ until, maxVirtualMs: 120_000 }).catch((cause: Error) => {
      const status = JSON.stringify(this.#cluster.brokers.map(({ server }) => server?.remote?.status()))
      throw new Error(`while waiting until ${what}: ${cause.message} ${status}`, { cause })
    })
  }

  #replicas(): (Partition | undefined)[] {
    return this.#cluster.registration().replicas.map((id) => this.#cluster.replica(id))
  }

  /**
   * A leader that began at the log start offset does not know transactions of deleted records. Their coordinator ends
   * them all the same.
   */
  #openTransactions({ log }: Partition) {
    const known = [...log.state.producers.ongoingTxns]
    if (known.length > 0) return known
    const ofDeletedRecords = this.#replicas()
      .flatMap((replica) =>
        replica?.log.logEndOffset === log.logEndOffset ? replica.log.state.producers.ongoingTxns : []
      )
      .filter(({ firstOffset }) => firstOffset < log.logStartOffset)
    return ofDeletedRecords.slice(0, 1)
  }

  /** X2: copies go on after the faults, and all replicas free their disks. */
  async settle(): Promise<void> {
    const cluster = this.#cluster
    await this.#until('all records are in the store', () => {
      const leader = cluster.replica(cluster.registration().leader)
      if (!cluster.isInSync || !cluster.brokers.every(({ isUp }) => isUp) || leader?.checkLeader() !== 0) return false
      const { log } = leader
      for (const { producerId, firstOffset } of this.#openTransactions(leader))
        this.#history.append(leader, {
          kind: this.#outcome(firstOffset),
          producerId,
          timestamp: log.node.world.clock.now()
        })
      const isDone = (replica: Partition | undefined): boolean =>
        replica?.log.lastStableOffset === log.logEndOffset &&
        replica.log.latestEpoch <= leader.leaderEpoch &&
        replica.log.state.segments.length <= 2
      return this.#replicas().every(isDone)
    })
  }

  /** S1, S3, R1: every replica serves all records that have not expired, and the leader finds their timestamps. */
  async verify(): Promise<void> {
    const { world } = this.#sim.node('verifier')
    const { replicas, leader } = this.#cluster.registration()
    const unverified = [...replicas]
    for (const id of unverified) {
      const { log } = this.#cluster.replica(id) ?? assert.fail()
      const client = await SimClient.connect(world, hostOf(id), PORT)
      const expected = this.#history.batches(log)
      const aborted = abortedBatches(expected)
      const startOffset = log.logStartOffset
      const wanted = {
        topic: TOPIC,
        fetchOffset: startOffset,
        maxBytes: 4_000,
        spoiledCopies: this.#store.spoiled.size
      }
      try {
        const read = await fetchAll(client, this.#history, wanted, log.logEndOffset)
        // A DeleteRecords that emptied the log ends the history. If a fault undid it, the earlier records are back.
        const historyStart = Math.min(expected[0]?.baseOffset ?? 0, this.#oracle.releasedOffset)
        const known = [...read.keys()].filter((batch) => batch.nextOffset > historyStart)
        assert.deepEqual(known.map(describe), expected.map(describe), `S1: the batches of broker ${id}`)
        for (const [batch, isAborted] of [...read, ...this.#seenAsAborted])
          if (known.includes(batch))
            assert.equal(isAborted, aborted.has(batch), `R1: ${describe(batch)} on broker ${id}`)
        if (id === leader) await this.#verifyTimestamps(client, expected, startOffset)
      } catch (error) {
        if (log.logStartOffset === startOffset) throw error
        // Records have expired during the read.
        unverified.push(id)
      }
      client.close()
    }
  }

  async #verifyTimestamps(client: SimClient, batches: readonly WrittenBatch[], startOffset: number): Promise<void> {
    for (let count = 0; count < 4 && batches.length > 0; count++) {
      const timestamp = this.#random.pick(batches).timestamp - this.#random.below(2)
      const first = batches.find((batch) => batch.timestamp >= timestamp) ?? assert.fail()
      let { errorCode, offset } = await listOffset(client, TOPIC, timestamp)
      // The first search in a spoiled copy gets a retriable error.
      for (let left = this.#store.spoiled.size; left > 0 && errorCode === ErrorCode.KAFKA_STORAGE_ERROR; left--)
        ({ errorCode, offset } = await listOffset(client, TOPIC, timestamp))
      // The preferred leader may be elected meanwhile.
      if (errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER) return
      assert.equal(offset, Math.max(first.baseOffset, startOffset), `the first offset at ${timestamp}`)
    }
  }

  get #isStoreWhole(): boolean {
    return [...this.#store.segments.keys()].every((id) => this.#store.isWhole(id))
  }

  /**
   * S1: without any log, and without `__remote_log_metadata`, the partition continues after the records in the store.
   */
  async loseAllDisks(): Promise<void> {
    const [sim, cluster, store, random] = [this.#sim, this.#cluster, this.#store, this.#random]
    await this.#until('half-written copies are gone', () => this.#isStoreWhole)
    cluster.oracles.length = 0
    const directories = cluster.brokers.flatMap(({ server }) => server?.logs.directories() ?? [])
    for (const { node } of cluster.brokers) node.losePower()
    const storedEnd = Math.max(0, ...Array.from(store.segments.values(), ({ segment }) => segment.endOffset + 1))
    store.conditions = { ...healthyStore, ...random.pick(STORE_FAULTS) }
    sim.addInvariant('no leader reuses offsets of the store', () => {
      for (const { log } of this.#leaders()) assert.ok(log.logEndOffset >= storedEnd, `S1: ${log.logEndOffset}`)
    })
    for (const broker of cluster.brokers) {
      broker.properties['odradek.lost.directory.ids'] = directories.map(({ directoryId }) => directoryId).join()
      broker.properties['log.dirs'] = '/replaced'
      await broker.bootWithNewDisk()
    }
    await this.#until('the brokers are up', () => cluster.brokers.every(({ isUp }) => isUp))
    await sim.advance(random.below(1_000))
    const victim = random.pick(cluster.brokers)
    victim.node.losePower()
    victim.boot(victim.node.restart())
    store.conditions = { ...healthyStore }
  }

  /**
   * S4: half-written copies go by themselves, and all objects go with their records, also when the leader dies
   * meanwhile.
   */
  async end(): Promise<void> {
    assertNodesHaveListedFiles(this.#cluster.servers)
    const [cluster, store] = [this.#cluster, this.#store]
    const { ending, isUnclean } = this.#menu
    if (!isUnclean && ending !== 'expire') await this.#until('half-written copies are gone', () => this.#isStoreWhole)
    // A session that a fault has interrupted may expire long after it.
    await this.#until('the partition has a leader', () => cluster.registration().leader > 0)
    cluster.oracles.length = 0
    this.#oracle.releasedOffset = Infinity
    const { leader } = cluster.registration()
    const isDisturbed = this.#random.below(6) === 0
    store.conditions.failureChance = isDisturbed ? 0.3 : 0
    const changes = {
      'switch off': { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' },
      expire: { 'retention.ms': '300', 'local.retention.ms': '300' }
    }
    const server = cluster.brokers[leader - 1].server ?? assert.fail()
    if (ending === 'delete the topic') {
      const request = DeleteTopicsRequest.create({ topics: [{ name: TOPIC }], timeoutMs: 30_000 })
      await this.#sim.complete(server.callController('deleteTopics', request))
    } else {
      const configs = Object.entries(changes[ending]).map(([name, value]) => ({ name, value, configOperation: 0 }))
      const resources = [{ resourceType: CONFIG_RESOURCE_TOPIC, resourceName: TOPIC, configs }]
      const request = IncrementalAlterConfigsRequest.create({ resources })
      const { responses } = await this.#sim.complete(server.callController('incrementalAlterConfigs', request))
      assert.equal(responses[0].errorMessage, null)
    }
    if (isDisturbed) {
      await this.#sim.advance(this.#random.below(400))
      const broker = cluster.brokers[leader - 1]
      broker.node.kill()
      broker.boot(broker.node.restart())
      store.conditions.failureChance = 0
    }
    const hasRecords = (replica: Partition | undefined) => replica?.logStartOffset !== replica?.log.logEndOffset
    await this.#until(`the store is empty (${ending})`, () => {
      return store.segments.size === 0 && !(ending === 'expire' && this.#replicas().some(hasRecords))
    })
  }
}

function describe({ baseOffset, leaderEpoch }: WrittenBatch): string {
  return `offset ${baseOffset} of epoch ${leaderEpoch}`
}

sweepSeeds(
  'tiered records stay for their retention and no longer, through any faults',
  { seeds: 4, faults: (seed) => drawMenu(seed).faults, simulation: { onHalt: SimCluster.onHalt } },
  async (sim, seed, faults) => {
    const menu = { ...drawMenu(seed), faults }
    const run = await Run.start(sim, menu)
    await run.suffer()
    await run.settle()
    if (menu.losesAllDisks) {
      await run.loseAllDisks()
      await run.settle()
    }
    await sim.complete(run.verify())
    await run.end()
  }
)

sweepSeeds(
  'while one good copy exists, no record is lost',
  { seeds: 4, faults: (seed) => drawRottingMenu(seed).faults, simulation: { onHalt: SimCluster.onHalt } },
  async (sim, seed, faults) => {
    const run = await Run.start(sim, { ...drawRottingMenu(seed), faults })
    await run.rot()
    await sim.complete(run.verify())
  }
)
