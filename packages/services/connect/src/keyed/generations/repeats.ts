// Decides whether a sink skips a row that its source only sends again. Every sink and the table command use this rule.
//
// A *gap* is the last place where a sink may have missed records of a partition. It is expressed as a time, like a
// generation's id: the sink has every record of the generations with a higher id. Without a gap, it is 0.

import type { Appending, SinkRecord } from '../../connector.ts'
import { isChangeEvent } from '../../data/change-event.ts'
import { DataError } from '../../data/schema.ts'
import { isAbandoned, readGeneration, readRepeat } from './headers.ts'

/** `appending` is undefined for a sink that writes by key, or that has not declared how it writes. */
export function skipsRepeat(
  record: Pick<SinkRecord, 'headers' | 'value'>,
  { appending, gapMs }: { appending: Appending | undefined; gapMs: number }
): boolean {
  if (appending === undefined) return false

  const repeat = unlessMalformed(readRepeat, record)
  if (repeat?.replacesTable && appending.appliesTruncates) return false
  if (isAbandoned(record)) return true
  if (repeat === undefined) return false

  // The rows that follow a truncate may be skipped in other partitions.
  const isTruncate = isChangeEvent(record.value) && record.value.op === 't'
  return isTruncate || gapMs === 0 || repeat.publishedIn > gapMs
}

/** Takes a record that follows the gap. Ids only grow, so every later generation begins after the gap too. */
export function narrowGap(gapMs: number, record: Parameters<typeof readGeneration>[0]): number {
  return Math.min(gapMs, unlessMalformed(readGeneration, record)?.id ?? gapMs)
}

/** A header that cannot be read is no reason to skip its record, or to stop a sink that does not need it. */
function unlessMalformed<R, T>(read: (record: R) => T, record: R): T | undefined {
  try {
    return read(record)
  } catch (error) {
    if (error instanceof DataError) return undefined
    throw error
  }
}
