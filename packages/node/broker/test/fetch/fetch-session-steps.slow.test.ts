// Random steps on real partitions, read through the Fetch handler by two consumers and two followers. Their sessions
// skip resting partitions, and must still see what a fetch without a session sees. The clock of the sessions stands
// still, so that their periodic review cannot hide a change that woke no session.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeBatch, encodeEndTransactionMarker, FetchRequest } from '@odradek/protocol'
import { anonymous } from '@odradek/security'
import { testSeeds } from '@odradek/testkit'
import { partial, type Some } from '@odradek/testkit/partial'
import { MemoryBudget } from '@odradek/transport'
import type { World } from '@odradek/world'
import { createSimulation } from '@odradek/world/sim'
import type { BrokerContext } from '../../src/context/broker-context.ts'
import { FetchSessionCache } from '../../src/fetch/fetch-session.ts'
import type { PartitionRead } from '../../src/fetch/read-partitions.ts'
import { fetchHandler } from '../../src/handlers/01-fetch.ts'
import type { DelayedFetch } from '../../src/replica/delayed-fetch.ts'
import type { IsrChange, Partition } from '../../src/replica/partition.ts'
import { ReplicaManager } from '../../src/replica/replica-manager.ts'
import { PARKED, Parking } from '../../src/request/parking.ts'
import { appendTo, openPartitions, type TestPartitions, UNWANTED, written } from '../support/partitions.ts'
import { createRequestContext } from '../support/request-context.ts'

const SEEDS = 40
const STEPS = 400
const PARTITIONS = 3
const REPLICAS = [1, 2, 3]

interface Position {
  readonly partition: number
  readonly fetchOffset: number
  readonly currentLeaderEpoch: number
}

interface Reply {
  readonly errorCode: number
  readonly sessionId: number
  readonly responses: readonly { readonly partitions: readonly PartitionRead[] }[]
}

class Reader {
  readonly replicaId: number
  isolationLevel: number
  sessionId = 0
  sessionEpoch = 0
  readonly positions = new Map<number, Position>()
  /** The positions that the session has. */
  sent = new Map<number, Position>()
  readonly view = new Map<number, ReturnType<typeof seenIn>>()
  waiting: { readonly answer: Promise<Reply>; readonly parked: DelayedFetch } | undefined

  constructor(options: { replicaId?: number; isolationLevel?: number }) {
    this.replicaId = options.replicaId ?? -1
    this.isolationLevel = options.isolationLevel ?? 0
  }

  take({ errorCode, sessionId, responses }: Reply): void {
    assert.equal(errorCode, ErrorCode.NONE)
    this.sessionId = sessionId
    this.sessionEpoch++
    for (const [index, seen] of this.view)
      this.view.set(index, { ...seen, errorCode: ErrorCode.NONE, hasRecords: false })
    for (const read of responses.flatMap(({ partitions }) => partitions))
      this.view.set(read.partitionIndex, seenIn(read))
  }
}

function seenIn({ errorCode, highWatermark, logStartOffset, sizeInBytes }: PartitionRead) {
  return { errorCode, highWatermark, logStartOffset, hasRecords: sizeInBytes > 0 }
}

class Run {
  readonly readers = [{}, { isolationLevel: 1 }, { replicaId: 2 }, { replicaId: 3 }].map(
    (options) => new Reader(options)
  )
  readonly partitions: Partition[] = []
  readonly isrChanges: [Partition, IsrChange][] = []
  readonly below: (bound: number) => number
  readonly host: TestPartitions['host']
  readonly broker

  isAllowed = true
  restedFetches = 0
  /** The wait of the last fetch; undefined when that was answered at once. */
  #parked: DelayedFetch | undefined

  constructor(seed: number, { host }: TestPartitions) {
    const { random } = createSimulation({ seed }).node('steps').world
    this.below = (bound) => random.below(bound)
    this.host = host
    host.requestIsr = (partition, change) => void this.isrChanges.push([partition, change])
    const world = {
      clock: { monotonicMs: () => 0 },
      timers: { schedule: () => ({ cancel() {} }) },
      scheduler: { slices: () => () => undefined }
    } satisfies Some<World>
    const replicas = new ReplicaManager(partial(world), partial({}))
    const parkFetch = replicas.parkFetch.bind(replicas)
    replicas.parkFetch = (wait) => (this.#parked = parkFetch(wait))
    this.broker = {
      world,
      image: {},
      config: { interBrokerListenerName: 'PLAINTEXT', get: () => 30_000 },
      replicas,
      fetchSessions: new FetchSessionCache(
        () => 10,
        () => 1 + this.below(1000)
      ),
      authorizer: { allows: () => this.isAllowed },
      quotas: { isActive: false, fetchBytesMax: () => 1 << 20 },
      responseMemory: new MemoryBudget(1 << 30),
      fetchBytesMax: () => 1 << 20
    }
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]
  }

  /** Fetches in the session, then without one: the second fetch must neither see nor cause anything new. */
  async compare(reader: Reader): Promise<void> {
    await this.endWait(reader)
    if (this.partitions.some(({ restingReaders }) => restingReaders.size > 0)) this.restedFetches++
    reader.take(await this.#fetchInSession(reader, 0))
    const decisions = () => [this.isrChanges.length, ...this.partitions.map(({ highWatermark }) => highWatermark)]
    const before = decisions()
    const { responses } = await this.#fetch(reader, [...reader.positions.values()], { sessionEpoch: -1 })
    assert.deepEqual(decisions(), before, 'the session held back a decision of the leader')
    for (const read of responses[0].partitions) assert.deepEqual(reader.view.get(read.partitionIndex), seenIn(read))
  }

  async wait(reader: Reader): Promise<void> {
    await this.endWait(reader)
    this.#parked = undefined
    const response = this.#fetchInSession(reader, 500)
    if (this.#parked === undefined) reader.take(await response)
    else reader.waiting = { answer: response, parked: this.#parked }
  }

  async endWait(reader: Reader): Promise<void> {
    const { waiting } = reader
    reader.waiting = undefined
    waiting?.parked.finish()
    if (waiting !== undefined) reader.take(await waiting.answer)
  }

  /** No fetch waits while a leader has records for it. */
  checkWaits(): void {
    for (const reader of this.readers.filter(({ waiting }) => waiting?.parked.isDone === false)) {
      for (const { partition: index, fetchOffset, currentLeaderEpoch } of reader.sent.values()) {
        const partition = this.partitions[index]
        if (partition.checkLeader(currentLeaderEpoch) === ErrorCode.NONE)
          assert.ok(endFor(reader, partition) <= fetchOffset, 'a fetch waits')
      }
    }
  }

  #fetchInSession(reader: Reader, maxWaitMs: number): Promise<Reply> {
    const { sessionId, sessionEpoch, positions, sent } = reader
    const changed = [...positions.values()].filter(
      (at) => JSON.stringify(at) !== JSON.stringify(sent.get(at.partition))
    )
    const forgottenTopicsData = [
      { topic: 'topic', partitions: [...sent.keys()].filter((index) => !positions.has(index)) }
    ]
    reader.sent = new Map(positions)
    return this.#fetch(reader, changed, { sessionId, sessionEpoch, maxWaitMs, forgottenTopicsData })
  }

  async #fetch({ replicaId, isolationLevel }: Reader, positions: readonly Position[], fields: object): Promise<Reply> {
    const partitions = positions.map((at) => ({ ...at, logStartOffset: at.fetchOffset, partitionMaxBytes: 1 << 16 }))
    const request = FetchRequest.create({
      replicaId,
      isolationLevel,
      minBytes: 1,
      topics: [{ topic: 'topic', partitions }],
      ...fields
    })
    const handle = (isResumed: boolean) => {
      const identity = anonymous('127.0.0.1')
      const context = createRequestContext({
        apiKey: fetchHandler.api.key,
        apiVersion: 12,
        identity,
        parking,
        isResumed
      })
      return fetchHandler.handle(partial<BrokerContext>(this.broker), request, context)
    }
    const resumed = Promise.withResolvers()
    const parking = new Parking(() => resumed.resolve(handle(true)))
    const response = await handle(false)
    return (response === PARKED ? await resumed.promise : response) as Reply
  }
}

function endFor({ replicaId, isolationLevel }: Reader, partition: Partition): number {
  if (replicaId >= 0) return partition.endFor('logEnd')
  return partition.endFor(isolationLevel === 1 ? 'lastStableOffset' : 'highWatermark')
}

function catchUp(reader: Reader, partition: Partition, fetchOffset = endFor(reader, partition)): void {
  reader.positions.set(partition.partition, {
    partition: partition.partition,
    fetchOffset,
    currentLeaderEpoch: partition.leaderEpoch
  })
}

type Step = (run: Run, partition: Partition, reader: Reader) => unknown

const fetchTwice: Step = async (run, partition, reader) => {
  catchUp(reader, partition)
  await run.compare(reader)
  await run.compare(reader)
}

/** Each step with its weight. */
const steps: Record<string, [number, Step]> = {
  fetch: [10, (run, _, reader) => run.compare(reader)],
  fetchTwice: [14, fetchTwice],
  wait: [6, (run, _, reader) => run.wait(reader)],
  seek: [1, (run, partition, reader) => catchUp(reader, partition, run.below(partition.log.logEndOffset + 2))],
  forget: [1, (_, { partition }, { positions }) => positions.size > 1 && positions.delete(partition)],
  changeIsolation: [
    1,
    (run, _, reader) => run.endWait(reader).then(() => Object.assign(reader, { isolationLevel: run.below(2) }))
  ],
  append: [4, (_, partition) => partition.isLeader && written(partition, appendTo(partition, 'x'))],
  transact: [3, (run, partition) => partition.isLeader && transact(run, partition)],
  copy: [3, (_, partition) => !partition.isLeader && copy(partition)],
  truncate: [1, (run, partition, reader) => !partition.isLeader && truncate(run, partition, reader)],
  deleteRecords: [
    1,
    (_, partition) => partition.log.advanceLogStartOffset(partition.highWatermark) && partition.wakeFetches()
  ],
  elect: [1, elect],
  reviewIsr: [2, reviewIsr],
  answerIsrChange: [3, answerIsrChange],
  changeAcl: [1, changeAcl]
}

function transact(run: Run, partition: Partition): Promise<number> {
  const open = partition.log.activeProducers().find(({ currentTxnFirstOffset }) => currentTxnFirstOffset >= 0)
  const producer = { producerId: open?.producerId ?? run.below(2 ** 30), producerEpoch: 0, timestamp: 1 }
  const records =
    open === undefined
      ? encodeBatch({ ...producer, baseSequence: 0, isTransactional: true, records: [{ value: 'x' }] })
      : encodeEndTransactionMarker({ ...producer, type: run.pick(['COMMIT', 'ABORT'] as const), coordinatorEpoch: 0 })
  const { errorCode, lastOffset } = partition.append(records, { origin: 'coordinator', now: 1 })
  assert.equal(errorCode, ErrorCode.NONE)
  return written(partition, lastOffset + 1)
}

function copy(partition: Partition): Promise<number> {
  const { logEndOffset, logStartOffset } = partition.log
  const records = encodeBatch({
    baseOffset: logEndOffset,
    partitionLeaderEpoch: partition.leaderEpoch,
    records: [{}],
    timestamp: 1
  })
  assert.equal(
    partition.appendFetched({ records, highWatermark: logEndOffset + 1, logStartOffset }, { requestedMs: 1, nowMs: 1 }),
    undefined
  )
  return written(partition, logEndOffset + 1)
}

/** A reader fetches while the truncation runs. */
async function truncate(run: Run, partition: Partition, reader: Reader): Promise<void> {
  const { logStartOffset, logEndOffset } = partition.log
  await run.endWait(reader)
  const cut =
    run.below(2) === 0
      ? partition.truncateTo(Math.max(logStartOffset, logEndOffset - 1), UNWANTED)
      : partition.truncateFullyAndStartAt(logEndOffset + 5, UNWANTED)
  const fetched = run.wait(reader).then(() => run.endWait(reader))
  await Promise.all([cut, fetched])
}

function elect(run: Run, partition: Partition): void {
  const { leaderEpoch, partitionEpoch } = partition
  const epochs = { leaderEpoch: leaderEpoch + 1, partitionEpoch: partitionEpoch + 1 }
  partition.setState({ ...epochs, leader: run.pick([1, 1, 2]), isr: run.pick([REPLICAS, [1, 2]]), replicas: REPLICAS })
}

function reviewIsr(run: Run, partition: Partition): void {
  run.host.clockMs += 20_000
  partition.reviewIsr()
}

function answerIsrChange(run: Run): void {
  const [partition, change] = run.isrChanges.shift() ?? []
  if (partition === undefined || change === undefined) return
  const isr = change.isr.map(({ brokerId }) => brokerId)
  if (run.below(2) === 0) partition.onIsrRefused(change)
  else partition.onIsrDecided(change, { ...change, partitionEpoch: change.partitionEpoch + 1, isr })
}

function changeAcl(run: Run): void {
  run.isAllowed = run.below(5) > 0
  run.broker.image = { acls: {} }
}

const weighted = Object.entries(steps).flatMap(([name, [weight]]) => Array.from({ length: weight }, () => name))

test('a session sees what a fetch without a session sees, after any steps', async () => {
  let restedFetches = 0
  for (const seed of testSeeds(SEEDS)) {
    await using logs = await openPartitions()
    logs.host.isStale = () => false
    const run = new Run(seed, logs)
    for (let index = 0; index < PARTITIONS; index++) {
      const state = { leader: 1, leaderEpoch: 0, partitionEpoch: 0, isr: REPLICAS, replicas: REPLICAS }
      const partition = await logs.open(state, { minInsyncReplicas: 2 })
      run.partitions.push(partition)
      run.broker.replicas.add(partition)
      for (const reader of run.readers) catchUp(reader, partition)
    }
    const taken: string[] = []
    try {
      while (taken.length < STEPS) {
        const [name, partition, reader] = [run.pick(weighted), run.pick(run.partitions), run.pick(run.readers)]
        taken.push(`${name}(partition ${partition.partition}, reader ${run.readers.indexOf(reader)})`)
        await steps[name][1](run, partition, reader)
        run.checkWaits()
      }
    } catch (cause) {
      throw new Error(`Seed ${seed} failed at step ${taken.length}, after ${taken.slice(-10).join(', ')}`, { cause })
    }
    restedFetches += run.restedFetches
  }
  if (process.env.SEEDS === undefined) assert.ok(restedFetches > (SEEDS * STEPS) / 10, 'too few partitions rested')
})
