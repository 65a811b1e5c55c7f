// Compares the outcomes of one producer's transactions with the logs. Each transaction writes its id once to every
// partition, and must be visible in all of them or in none. The producer uses transaction version 2, so each marker has
// the epoch of its records plus one.
//
// A failure shows the outcomes and the batches around the transaction, because a fault that depends on timing may never
// come again.
import assert from 'node:assert/strict'
import type { ReadBatch } from './read-log.ts'

export type TransactionOutcome = 'committed' | 'aborted' | 'unknown'

export interface TransactionLog {
  /** The name of the partition. */
  readonly name: string
  readonly batches: readonly ReadBatch[]
  /** The ids that a reader of committed records gets. */
  readonly visible: readonly string[]
  /**
   * The broker has reported that it left out a marker of this partition. The records of one transaction may then lack
   * their marker, and only their presence in the log is checked.
   */
  readonly hasSkippedMarker?: boolean
}

/** The number of transactions, and half the number of batches, that a failure shows on each side. */
const NEIGHBOURS = 3

export class TransactionHistory {
  readonly #ended: { id: string; outcome: TransactionOutcome; reason: string }[] = []

  /** Records the outcome that the producer has reported. */
  ended(id: string, outcome: TransactionOutcome, reason = ''): void {
    this.#ended.push({ id, outcome, reason })
  }

  count(outcome: TransactionOutcome): number {
    return this.#ended.filter((each) => each.outcome === outcome).length
  }

  /** Throws for the first wrong transaction; the message ends with `notes`. */
  check(logs: readonly TransactionLog[], notes: readonly string[] = []): void {
    const unmarked = new Map(logs.map((log) => [log, log.hasSkippedMarker ? firstUnmarked(log.batches) : undefined]))
    for (const [index, { id, outcome }] of this.#ended.entries()) {
      const skipped = logs.filter((log) => unmarked.get(log)?.values.includes(id))
      const found = logs.filter((log) => !skipped.includes(log)).map(({ visible }) => countId(visible, id))
      const expected = outcome === 'committed' || (outcome === 'unknown' && found.some((count) => count > 0)) ? 1 : 0
      const isWrittenOnce = skipped.every(({ batches }) => countId(batchValues(batches), id) === 1)
      if (isWrittenOnce && found.every((count) => count === expected)) continue
      const counts = logs.map(({ name, visible }) => `${countId(visible, id)} in ${name}`).join(', ')
      assert.fail(
        [`${id} is ${outcome}, and a reader finds ${counts}`, ...this.#describe(index, logs), ...notes].join('\n')
      )
    }
  }

  #describe(index: number, logs: readonly TransactionLog[]): string[] {
    const near = this.#ended.slice(Math.max(0, index - NEIGHBOURS), index + NEIGHBOURS + 1)
    const lines = [
      `outcomes (${this.#ended.length} in all):`,
      ...near.map(({ id, outcome, reason }) => `  ${id} ${outcome} ${reason}`.trimEnd())
    ]
    // A log without the transaction is shown around the last one before it.
    const ids = new Set(this.#ended.slice(0, index + 1).map(({ id }) => id))
    for (const { name, batches, visible } of logs) {
      const at = batches.findLastIndex(({ values }) => values.some((value) => ids.has(value)))
      lines.push(`${name} (${batches.length} batches, the last visible id is ${visible.at(-1) ?? 'none'}):`)
      for (const batch of batches.slice(Math.max(0, at - 2 * NEIGHBOURS), at + 2 * NEIGHBOURS + 1))
        lines.push(`  ${formatBatch(batch)}`)
    }
    return lines
  }
}

/** Returns the first batch that is followed by no marker, or by the marker of a later transaction. */
function firstUnmarked(batches: readonly ReadBatch[]): ReadBatch | undefined {
  return batches.find(({ marker, producerId, producerEpoch }, index) => {
    if (marker !== undefined) return false
    const end = batches.slice(index).find((later) => later.marker !== undefined && later.producerId === producerId)
    return end === undefined || end.producerEpoch > producerEpoch + 1
  })
}

function batchValues(batches: readonly ReadBatch[]): string[] {
  return batches.flatMap(({ values }) => values)
}

function countId(ids: readonly string[], id: string): number {
  return ids.filter((each) => each === id).length
}

function formatBatch({ offset, producerId, producerEpoch, sequence, marker, values }: ReadBatch): string {
  return `offset ${offset}, producer ${producerId}, epoch ${producerEpoch}, ${marker ?? `sequence ${sequence}: ${values}`}`
}
