// The transaction coordinator under random requests of good, late and fenced producers, with a log that fails and loses
// records, markers that take their time and coordinators that move. After each step its state is the fold of its log,
// no producer acts that another has taken over from, an epoch ends one way only, and the markers contain the promised
// result.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { decodeRecords, ErrorCode, iterateBatches } from '@odradek/protocol'
import { testSeeds } from '@odradek/testkit'
import { transactionRecordSerde } from '../../src/transaction/records.ts'
import type { TransactionMetadata } from '../../src/transaction/transaction-metadata.ts'
import { type Identity, TransactionBench } from '../support/transaction-bench.ts'

const SEEDS = 250
const STEPS = 100
const IDS = ['a', 'b']
const TIMEOUT_MS = 20_000

interface Producer extends Identity {
  readonly id: string
  /** The partitions that the coordinator has added to the transaction of this epoch. */
  readonly added: Set<number>
}

const nameOf = ({ producerId, producerEpoch }: Identity) => `${producerId} ${producerEpoch}`

class Run {
  readonly random: Prng
  readonly bench: TransactionBench
  /** The producers that got an id and an epoch, newest last. */
  readonly producers: Producer[] = []
  /** The results that EndTxn has confirmed, by the epoch that it ended. */
  readonly promised = new Map<string, { isCommit: boolean; partitions: string[] }>()
  readonly #pending = new Set<Promise<void>>()
  readonly #clientVersion: number
  ends = 0

  constructor(seed: number) {
    this.random = createPrng(`transactions ${seed}`)
    this.bench = new TransactionBench({ abortIntervalMs: 1_000 }, seed)
    this.#clientVersion = this.random.pick([0, 2])
    this.bench.transactionVersion = this.#clientVersion
  }

  /** Continues beside the next steps. */
  #start(work: Promise<void>): void {
    this.#pending.add(work)
    void work.finally(() => this.#pending.delete(work)).catch(() => {})
  }

  step(): Promise<void> | void {
    const { random, bench } = this
    const newest = this.producers.at(-1)
    const producer = newest === undefined || random.chance(0.8) ? newest : random.pick(this.producers)
    switch (random.below(14)) {
      case 0:
        if (random.chance(0.3))
          bench.log.failures.push(random.pick([ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.KAFKA_STORAGE_ERROR]))
        return
      case 1:
        return bench.world.advance(random.below(random.chance(0.1) ? 30_000 : 1_500))
      case 2:
        bench.log.isAutoCommitting = !bench.log.isAutoCommitting || random.chance(0.8)
        if (bench.log.isAutoCommitting) bench.log.commit()
        return
      case 3:
        if (random.chance(0.3)) bench.log.loseUncommitted()
        return
      case 4:
        return random.chance(0.3) ? bench.failOver() : undefined
      case 5:
        if (bench.holdsMarkers) bench.release()
        else bench.holdsMarkers = random.chance(0.3)
        return
      case 6:
      case 7:
        this.#start(this.#init(random.pick(IDS), random.chance(0.3) ? producer : undefined))
        return
      case 8:
      case 9:
      case 10:
        if (producer !== undefined) this.#start(this.#add(producer, random.below(4)))
        return
      default:
        if (producer !== undefined) this.#start(this.#end(producer, random.chance(0.6)))
    }
  }

  async #init(id: string, expected?: Producer): Promise<void> {
    const identity =
      expected?.id === id ? { producerId: expected.producerId, producerEpoch: expected.producerEpoch } : {}
    const { errorCode, producerId, producerEpoch } = await this.bench.init(id, {
      transactionTimeoutMs: TIMEOUT_MS,
      ...identity
    })
    if (errorCode === ErrorCode.NONE) this.#given(id, { producerId, producerEpoch })
  }

  #given(id: string, identity: Identity): void {
    const isKnown = this.producers.some((each) => nameOf(each) === nameOf(identity))
    if (!isKnown) this.producers.push({ id, ...identity, added: new Set() })
  }

  async #add(producer: Producer, partition: number): Promise<void> {
    const { id: transactionalId } = producer
    const isTakenOver = this.#isTakenOver(producer)
    const errorCode = await this.bench.add(producer, [partition], {
      transactionalId,
      clientVersion: this.#clientVersion
    })
    if (errorCode !== ErrorCode.NONE) return
    assert.ok(!isTakenOver, `${nameOf(producer)} added a partition after another producer had taken over`)
    producer.added.add(partition)
  }

  /** A producer with a newer epoch has been answered. */
  #isTakenOver({ id, producerId, producerEpoch }: Producer): boolean {
    return this.producers.some(
      (other) =>
        other.id === id &&
        (other.producerId > producerId || (other.producerId === producerId && other.producerEpoch > producerEpoch))
    )
  }

  async #end(producer: Producer, isCommit: boolean): Promise<void> {
    const { id: transactionalId, added } = producer
    const partitions = [...added].sort().map((index) => `topic-${index}`)
    const isNew = !this.#isTakenOver(producer)
    const apiVersion = this.#clientVersion >= 2 ? 5 : 4
    const response = await this.bench.end(producer, isCommit, { transactionalId, apiVersion })
    if (response.errorCode !== ErrorCode.NONE) return
    this.ends++
    // Within an epoch of the old protocol many transactions end.
    if (apiVersion < 5) {
      added.clear()
      return
    }
    this.#given(transactionalId, response)
    const name = nameOf(producer)
    const before = this.promised.get(name)
    assert.ok(before === undefined || before.isCommit === isCommit, `${name} was ended both ways`)
    if (isNew) this.promised.set(name, { isCommit, partitions: before?.partitions ?? partitions })
  }

  /** The state of each id in the log, up to the high watermark. */
  #fold(): Map<string, TransactionMetadata> {
    const { log } = this.bench
    const states = new Map<string, TransactionMetadata>()
    for (const batch of iterateBatches(log.bytes())) {
      if (batch.baseOffset >= log.partition(0).highWatermark) break
      for (const { key, value } of decodeRecords(batch)) {
        const record = transactionRecordSerde.decode(key ?? Buffer.alloc(0), value)
        if (record?.metadata) states.set(record.transactionalId, record.metadata)
        else if (record !== undefined) states.delete(record.transactionalId)
      }
    }
    return states
  }

  async check(): Promise<void> {
    const { bench } = this
    await bench.world.settle()
    const expected = this.#fold()
    for (const id of IDS) {
      const found = bench.state(id)
      if (found?.errorCode === ErrorCode.NOT_COORDINATOR || found?.errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        continue
      const state = expected.get(id)
      if (state === undefined) assert.equal(found?.errorCode, ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
      else {
        const { transactionState, producerId, producerEpoch, transactionStartTimeMs, topics = [] } = found ?? {}
        const partitions = topics.flatMap((topic) => topic.partitions ?? [])
        assert.deepEqual(
          [transactionState, producerId, producerEpoch, transactionStartTimeMs, partitions],
          [state.state, state.producerId, state.producerEpoch, state.startMs, [...state.partitions.values()].flat()]
        )
      }
    }
  }

  async finish(): Promise<void> {
    const { bench } = this
    bench.log.failures.length = 0
    bench.log.isAutoCommitting = true
    bench.log.commit()
    bench.release()
    for (let seconds = 0; seconds < 60; seconds++) await bench.world.advance(1_000)
    await Promise.all(this.#pending)
    await this.check()
    for (const [id, { state }] of this.#fold())
      assert.ok(['Empty', 'CompleteCommit', 'CompleteAbort'].includes(state), `${id} stays ${state}`)
    this.#checkMarkers()
  }

  #checkMarkers(): void {
    if (this.#clientVersion < 2) return
    const outcomes = new Map<string, { isCommit: boolean; partitions: Set<string> }>()
    for (const marker of this.bench.markers) {
      // The marker has the epoch after that of the records.
      const name = nameOf({ ...marker, producerEpoch: marker.producerEpoch - 1 })
      const outcome = outcomes.get(name)
      assert.ok(outcome === undefined || outcome.isCommit === marker.isCommit, `${name} was ended both ways`)
      outcomes.set(name, {
        isCommit: marker.isCommit,
        partitions: new Set([...(outcome?.partitions ?? []), ...marker.partitions])
      })
    }
    for (const [name, { isCommit, partitions }] of this.promised) {
      const outcome = outcomes.get(name)
      assert.equal(outcome?.isCommit, isCommit, name)
      for (const partition of partitions)
        assert.ok(outcome?.partitions.has(partition), `${name} has no marker in ${partition}`)
    }
  }
}

test(`the rules of transactions hold over ${SEEDS} random runs of ${STEPS} steps`, async (t) => {
  const totals = { producers: 0, ends: 0, markers: 0 }
  for (const seed of testSeeds(SEEDS)) {
    const run = new Run(seed)
    try {
      await run.bench.elect()
      for (let step = 0; step < STEPS; step++) {
        await run.step()
        if (run.random.chance(0.5)) await run.check()
      }
      await run.finish()
      totals.producers += run.producers.length
      totals.ends += run.ends
      totals.markers += run.bench.markers.length
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error })
    }
  }
  t.diagnostic(JSON.stringify(totals))
  if (process.env.SEEDS === undefined)
    assert.ok(totals.ends > SEEDS * 2 && totals.markers > SEEDS, 'the runs did something')
})
