// Writes transactions beside a plain list of what was committed, and reads replicas back to compare them with it.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { ErrorCode, encodeBatch, encodeEndTransactionMarker, forEachRecord, iterateBatches } from '@odradek/protocol'
import type { PartitionLog } from '@odradek/storage'
import type { Incident } from '../incident.ts'

export interface Written {
  readonly offset: number
  readonly key: string
  readonly value: string | null
}

export const SETTINGS = {
  'auto.leader.rebalance.enable': 'false',
  'log.cleaner.backoff.ms': '700',
  'log.flush.offset.checkpoint.interval.ms': '500',
  'log.initial.task.delay.ms': '0'
}
export const COMPACTED = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': '1000',
  'min.cleanable.dirty.ratio': '0.3'
}

/** Plain records around one transaction, which spans segments. Returns the committed ones. */
export async function write(steps: Incident, random: Prng, producerId: number): Promise<Written[]> {
  const leader = await steps.leader()
  const now = Math.floor(leader.log.node.world.clock.now())
  const append = (batch: Buffer): number => {
    const { errorCode, baseOffset } = leader.append(batch, { origin: 'coordinator', now })
    assert.equal(errorCode, 0)
    return baseOffset
  }
  const type = random.pick(['COMMIT', 'ABORT'] as const)
  const producer = { producerId, producerEpoch: 0 }
  const committed: Written[] = []
  for (let baseSequence = 0; baseSequence < 6; baseSequence++) {
    const isTransactional = random.chance(0.5)
    const records = Array.from({ length: 1 + random.below(3) }, () => ({
      key: `key-${random.below(30)}`,
      value: random.chance(0.2) ? null : String(random.below(10 ** random.below(9)))
    }))
    const offset = append(
      encodeBatch({ records, timestamp: now, ...(isTransactional && { ...producer, baseSequence, isTransactional }) })
    )
    if (!isTransactional || type === 'COMMIT')
      committed.push(...records.map((one, index) => ({ ...one, offset: offset + index })))
  }
  append(encodeEndTransactionMarker({ baseOffset: 0, ...producer, type, coordinatorEpoch: 0, timestamp: now }))
  await steps.until(() => leader.highWatermark === leader.log.logEndOffset)
  return committed
}

/** As a read_committed consumer. Undefined when it gets an error, which is allowed while the log is damaged. */
export async function readCommitted(log: PartitionLog): Promise<Written[] | undefined> {
  const { generation } = log.state
  const found: Written[] = []
  log.tail.forgetBelow(log.state.activeSegment.baseOffset)
  for (let offset = 0; offset < log.logEndOffset;) {
    const { errorCode, buffers, nextOffset } = await log.read(offset, {
      maxBytes: 1000,
      minOneBatch: true,
      checksCrcs: true
    })
    const aborted = await Promise.resolve(log.abortedTransactions(offset, nextOffset)).catch(() => undefined)
    if (errorCode !== ErrorCode.NONE || aborted === undefined || nextOffset === offset) return undefined
    for (const batch of iterateBatches(Buffer.concat(buffers))) {
      if (
        batch.isControl ||
        aborted.some((txn) => txn.producerId === batch.producerId && txn.firstOffset <= batch.baseOffset)
      )
        continue
      forEachRecord(
        batch,
        ({ offset, key, value }) => void found.push({ offset, key: String(key), value: value && String(value) })
      )
    }
    offset = nextOffset
  }
  return generation === log.state.generation ? found : readCommitted(log)
}

export const liveKeys = (records: readonly Written[]): Written[] =>
  records.filter((one) => one.value !== null && records.findLast(({ key }) => key === one.key) === one)

export const logOf = (steps: Incident, id: number): PartitionLog =>
  steps.replica(id)?.log ?? assert.fail(`broker ${id} has no log`)
export const scrub = (steps: Incident, id: number) =>
  steps.cluster.sim.complete(steps.server(id).scrubber?.scrub() ?? assert.fail())
export const isWhole = (steps: Incident, ids: readonly number[]): boolean =>
  steps.state().isr.length === ids.length && ids.every((id) => logOf(steps, id).damage.segments.length === 0)
