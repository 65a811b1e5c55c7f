// Writes to the leaders of a tiered partition and remembers every batch with the one before it, also those that a later
// leader replaces. The history of any replica is then the chain that ends with its last batch.
import assert from 'node:assert/strict'
import { encodeBatch, encodeEndTransactionMarker, iterateBatches } from '@odradek/protocol'
import type { PartitionLog } from '@odradek/storage'
import type { Partition } from '../../packages/node/broker/src/replica/partition.ts'

export interface WrittenBatch {
  readonly baseOffset: number
  readonly nextOffset: number
  readonly leaderEpoch: number
  readonly crc: number
  readonly sizeInBytes: number
  readonly timestamp: number
  readonly producerId: number
  readonly lastSequence: number
  readonly kind: 'plain' | 'transactional' | 'commit' | 'abort'
  /** Undefined when the leader had no record before it. */
  readonly previous: WrittenBatch | undefined
}

export interface Write {
  readonly kind: WrittenBatch['kind']
  /** -1 for none. */
  readonly producerId: number
  readonly timestamp: number
  readonly recordCount?: number
  readonly key?: string
}

const VALUE = Buffer.alloc(60)

export class History {
  readonly all: WrittenBatch[] = []
  readonly #byEnd = new Map<string, WrittenBatch>()

  /** Undefined when the log refuses it. */
  append(leader: Partition, { kind, producerId, timestamp, recordCount = 1, key }: Write): WrittenBatch | undefined {
    const { log, leaderEpoch } = leader
    const previous = this.last(log)
    const isMarker = kind === 'commit' || kind === 'abort'
    const baseSequence = (log.state.producers.entry(producerId)?.batches.at(-1)?.lastSequence ?? -1) + 1
    const producer = producerId < 0 ? {} : { producerId, producerEpoch: 0, baseSequence }
    const records = isMarker
      ? encodeEndTransactionMarker({
          producerId,
          producerEpoch: 0,
          coordinatorEpoch: 0,
          type: kind === 'commit' ? 'COMMIT' : 'ABORT',
          timestamp
        })
      : encodeBatch({
          ...producer,
          records: Array.from({ length: recordCount }, () => ({ key: key ?? String(this.all.length), value: VALUE })),
          isTransactional: kind === 'transactional',
          timestamp
        })
    const now = log.node.world.clock.now()
    const result = leader.append(records, { origin: isMarker ? 'coordinator' : 'client', now })
    if (result.errorCode !== 0) return undefined
    const [{ crc, sizeInBytes, lastSequence }] = iterateBatches(records)
    const offsets = { baseOffset: result.baseOffset, nextOffset: result.lastOffset + 1 }
    const batch = { ...offsets, leaderEpoch, crc, sizeInBytes, timestamp, producerId, lastSequence, kind, previous }
    this.all.push(batch)
    this.#byEnd.set(`${leaderEpoch}/${batch.nextOffset}`, batch)
    return batch
  }

  find(leaderEpoch: number, nextOffset: number): WrittenBatch | undefined {
    return this.#byEnd.get(`${leaderEpoch}/${nextOffset}`)
  }

  last({ logStartOffset, logEndOffset, state, name }: PartitionLog): WrittenBatch | undefined {
    if (logStartOffset === logEndOffset) return undefined
    const last = this.find(state.epochs.epochForOffset(logEndOffset - 1), logEndOffset)
    return last ?? assert.fail(`${name} ends at offset ${logEndOffset} with a batch that nobody wrote`)
  }

  /** The batches that the log must have, locally or in the store, oldest first. */
  batches(log: PartitionLog): WrittenBatch[] {
    const batches: WrittenBatch[] = []
    for (let batch = this.last(log); batch && batch.nextOffset > log.logStartOffset; batch = batch.previous)
      batches.push(batch)
    return batches.reverse()
  }
}

/** The batches whose transaction ends with an abort marker. */
export function abortedBatches(batches: readonly WrittenBatch[]): Set<WrittenBatch> {
  const aborted = new Set<WrittenBatch>()
  const outcomes = new Map<number, string>()
  for (const batch of batches.toReversed()) {
    if (batch.kind === 'commit' || batch.kind === 'abort') outcomes.set(batch.producerId, batch.kind)
    else if (batch.kind === 'transactional' && outcomes.get(batch.producerId) === 'abort') aborted.add(batch)
  }
  return aborted
}
