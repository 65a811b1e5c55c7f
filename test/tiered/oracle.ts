// Checks the replicas of a tiered partition against the objects in the store, whenever either has changed. The codes
// are those of docs/internals/guarantees.md.
import assert from 'node:assert/strict'
import { epochRange } from '@odradek/remote'
import type { PartitionLog } from '@odradek/storage'
import type { SimCluster } from '../cluster/sim-cluster.ts'
import type { History, WrittenBatch } from './history.ts'
import type { RottingStore } from './rot.ts'

export interface Retention {
  readonly ms: number
  readonly bytes: number
  /** A replica that is out of sync may lead. */
  readonly isUnclean: boolean
}

/** Sizes of parts of segments are estimated from their offsets. */
const ESTIMATE_BYTES = 600

export class TieredOracle {
  /** The records below this offset may be gone. */
  releasedOffset = 0
  /** This broker may have lost local records, which the others then have. */
  badDiskId = 0
  readonly #cluster: SimCluster
  readonly #store: RottingStore
  readonly #history: History
  readonly #retention: Retention
  readonly #seen = new WeakMap<PartitionLog, number>()

  constructor(cluster: SimCluster, store: RottingStore, history: History, retention: Retention) {
    this.#cluster = cluster
    this.#store = store
    this.#history = history
    this.#retention = retention
  }

  check(): void {
    const { calls, segments } = this.#store
    for (const { id } of this.#cluster.brokers) {
      const log = this.#cluster.replica(id)?.log
      if (log?.status !== 'open' || log.config.tier === undefined) continue
      if (log.logStartOffset > this.releasedOffset) this.#checkStart(id, log, log.logStartOffset)
      // A leader has no epochs before its start. A diverged follower is truncated there, maybe within a batch, and
      // deletes the rest later.
      if (log.logEndOffset <= this.releasedOffset) continue
      // A power loss may take the file of the epochs. Without local batches they return from the store, before the last
      // check.
      if (log.leaderEpochs.length === 0 && log.localLogStartOffset === log.logEndOffset) continue
      // Recovery may adopt a rotten leader epoch. The first fetch truncates the log there, before the last check.
      if (id === this.badDiskId && log.latestEpoch > this.#cluster.registration().leaderEpoch) continue
      // Each of these only grows.
      const version =
        log.state.generation + log.latestEpoch + 2 * calls.deleteSegment + calls.copySegment - segments.size
      if (this.#seen.get(log) === version) continue
      this.#seen.set(log, version)
      const batches = this.#history.batches(log)
      if (id !== this.badDiskId) this.#checkRemoteRecords(id, log, batches)
      // Such a log refuses producers.
      if (log.damage.skips !== undefined) this.#seen.delete(log)
      else this.#checkProducers(id, log, batches)
    }
  }

  /** S1: the start offset passes only records that are beyond their retention. */
  #checkStart(id: number, log: PartitionLog, logStartOffset: number): void {
    const { all } = this.#history
    const { bytes } = this.#retention
    for (let offset = this.releasedOffset; offset < logStartOffset; offset++) {
      const here = all.filter(({ baseOffset, nextOffset }) => baseOffset <= offset && offset < nextOffset)
      const laterBytes = all.reduce((sum, batch) => sum + (batch.baseOffset > offset ? batch.sizeInBytes : 0), 0)
      const isOld = here.some(({ timestamp }) => this.#isExpired(timestamp, log))
      const isExcess = bytes >= 0 && laterBytes >= bytes - ESTIMATE_BYTES
      assert.ok(
        isOld || isExcess,
        `S1: broker ${id} begins at ${logStartOffset}, but ${offset} is within its retention`
      )
    }
    this.releasedOffset = logStartOffset
  }

  /** S1, S2: the store has every record that a replica has deleted from its disk, and the replica knows its epoch. */
  #checkRemoteRecords(id: number, log: PartitionLog, batches: readonly WrittenBatch[]): void {
    const { segments, spoiled } = this.#store
    const whole = [
      ...[...segments.values()].filter(
        ({ segment: { segmentId } }) => this.#store.isWhole(segmentId) && !spoiled.has(segmentId)
      ),
      // D4: others may have relied on a copy before it was spoiled, but its keeper may rely only on what is left of it.
      ...spoiled
        .values()
        .map(({ segment, keeperId, intactEnd }) => ({ segment, end: keeperId === id ? intactEnd : Infinity }))
    ]
    let coveredEnd = this.releasedOffset
    for (const { leaderEpoch, nextOffset, timestamp } of batches) {
      if (nextOffset > log.localLogStartOffset) return
      if (nextOffset <= coveredEnd) continue
      const offset = nextOffset - 1
      const range = whole
        .filter((copy) => !('end' in copy) || offset < copy.end)
        .map(({ segment }) => epochRange(segment, leaderEpoch))
        .find((each) => each !== undefined && each.startOffset <= offset && offset <= each.endOffset)
      // Records that an unclean election has replaced expire in the store, while a replica that was away still counts
      // on them.
      if (range === undefined && this.#retention.isUnclean && this.#isExpired(timestamp, log)) continue
      // A broker may lead and expire records before its start returns, and until then its log cannot be seen.
      const starting = this.#cluster.brokers.find(({ node, server }) => node.isAlive && server === undefined)
      if (range === undefined && starting !== undefined) {
        this.#checkStart(starting.id, log, nextOffset)
        continue
      }
      assert.ok(range, `S1: offset ${offset} of epoch ${leaderEpoch} is neither on broker ${id} nor in the store`)
      assert.equal(log.state.epochs.epochForOffset(offset), leaderEpoch, `S2: the epoch of ${offset} on broker ${id}`)
      if (spoiled.size === 0) coveredEnd = Math.min(range.endOffset + 1, log.state.epochs.nextStartAfter(offset))
    }
  }

  #isExpired(timestamp: number, { node }: PartitionLog): boolean {
    return this.#retention.ms >= 0 && node.world.clock.now() - timestamp > this.#retention.ms
  }

  /** S2: a replica knows the producers of its remote records. */
  #checkProducers(id: number, log: PartitionLog, batches: readonly WrittenBatch[]): void {
    const lastBatches = new Map(batches.map((batch) => [batch.producerId, batch]))
    for (const [producerId, { kind, lastSequence, baseOffset }] of lastBatches) {
      if (producerId < 0 || baseOffset < this.releasedOffset) continue
      const entry = log.state.producers.entry(producerId)
      const what = `S2: producer ${producerId} on broker ${id}`
      assert.equal((entry?.currentTxnFirstOffset ?? -1) >= 0, kind === 'transactional', `${what} is in a transaction`)
      if (lastSequence >= 0) assert.equal(entry?.batches.at(-1)?.lastSequence, lastSequence, what)
    }
  }
}
