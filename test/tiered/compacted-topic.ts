// A compacted topic with transactions beside the tiered one, on the same disks: Kafka does not tier compacted topics.
import assert from 'node:assert/strict'
import { createPrng, type Prng } from '@odradek/base'
import { ErrorCode, iterateBatches } from '@odradek/protocol'
import type { PartitionLog } from '@odradek/storage'
import type { Partition } from '../../packages/node/broker/src/replica/partition.ts'
import { Incident } from '../cluster/incident.ts'
import { abortedBatches, History } from './history.ts'

const PRODUCER = 1
/** Every third record is never overwritten, so that all segments keep some. */
const keyAt = (offset: number): string => (offset % 3 === 0 ? `only ${offset}` : `often ${offset % 4}`)

export class CompactedTopic extends Incident {
  readonly #history = new History()
  #committedEnd = 0

  open(): Promise<void> {
    const compacted = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }
    return this.create([[1, 2, 3]], { ...compacted, 'internal.segment.bytes': '700', 'min.insync.replicas': '2' })
  }

  write(random: Prng): void {
    for (const leader of this.#leaders) {
      this.#committedEnd = Math.max(this.#committedEnd, leader.highWatermark)
      if (random.chance(0.4)) this.#endTransaction(leader)
      const { node, logEndOffset } = leader.log
      const writer = random.pick([
        { kind: 'plain', producerId: -1 },
        { kind: 'transactional', producerId: PRODUCER }
      ] as const)
      this.#history.append(leader, { ...writer, key: keyAt(logEndOffset), timestamp: node.world.clock.now() })
    }
  }

  /** Every replica has the last committed record of each key, and knows which of its batches are aborted. */
  async verify(): Promise<void> {
    const logs = () => this.cluster.brokers.flatMap(({ id }) => this.replica(id)?.log ?? [])
    await this.until(() => {
      const [leader] = this.#leaders
      if (leader !== undefined) this.#endTransaction(leader)
      const isDone = (log: PartitionLog) =>
        log.lastStableOffset === leader?.log.logEndOffset && log.damage.segments.length === 0
      return logs().filter(isDone).length === 3
    }, 120_000)
    for (const log of logs()) await this.cluster.sim.complete(this.#verifyLog(log))
  }

  async #verifyLog(log: PartitionLog): Promise<void> {
    assert.ok(log.logStartOffset === 0 && log.logEndOffset >= this.#committedEnd, `D4: ${log.name} has shrunk`)
    const written = this.#history.batches(log)
    const aborted = abortedBatches(written)
    const committed = written.filter((batch) => ['plain', 'transactional'].includes(batch.kind) && !aborted.has(batch))
    const expected = new Map(committed.map(({ baseOffset }) => [keyAt(baseOffset), baseOffset]))
    const found = new Map<string, number>()
    for (let offset = 0; offset < log.logEndOffset;) {
      const txns = await log.abortedTransactions(offset, log.logEndOffset)
      const read = await log.read(offset, { maxBytes: 1 << 20, minOneBatch: true })
      assert.ok(read.nextOffset > offset, `D4: ${log.name} cannot be read at ${offset}`)
      for (const batch of iterateBatches(Buffer.concat(read.buffers))) {
        const { baseOffset: at, isTransactional } = batch
        assert.ok(batch.isValid(), `D4: offset ${at} of ${log.name} is damaged`)
        const isAborted = isTransactional && txns.some((txn) => txn.firstOffset <= at && at <= txn.lastOffset)
        if (!batch.isControl && !isAborted && batch.count > 0) found.set(keyAt(at), at)
      }
      read.release?.()
      offset = read.nextOffset
    }
    assert.deepEqual(found, expected)
  }

  #endTransaction(leader: Partition): void {
    const { state, node } = leader.log
    for (const { producerId, firstOffset } of [...state.producers.ongoingTxns]) {
      const kind = createPrng(firstOffset).pick(['commit', 'abort'] as const)
      this.#history.append(leader, { kind, producerId, timestamp: node.world.clock.now() })
    }
  }

  get #leaders(): Partition[] {
    const replicas = this.cluster.brokers.flatMap(({ id, isUp }) => (isUp ? (this.replica(id) ?? []) : []))
    return replicas.filter((replica) => replica.checkLeader() === ErrorCode.NONE)
  }
}
