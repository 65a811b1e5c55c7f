// Reads the rate window that release 0.11 stored: the lengths of offset ranges, in the state of a share group that does
// not exist (docs/internals/queue.md).
import type { SharePartitionKey, ShareStateStore, StateBatch } from '@odradek/coordinator'
import { ErrorCode, type RateWindow } from '@odradek/protocol'
import type { Starts } from '../../share/queue-hooks.ts'

/**
 * Precedes the name of the queue's group. Its Java hash code is 0, so the window and that group's state have the same
 * coordinator, and a rate makes the queue depend on no further broker.
 */
const GROUP_PREFIX = '__odradek_queue_rate_ainkqcsc_'
const VERSION = 0

/** `key` is that of the queue's group. Resolves to undefined if the read has failed. */
export async function readRangeWindow(
  store: ShareStateStore,
  key: SharePartitionKey,
  leaderEpoch: number
): Promise<{ readonly window: RateWindow | undefined } | undefined> {
  const { errorCode, state } = await store.read({ ...key, groupId: GROUP_PREFIX + key.groupId }, leaderEpoch)
  if (errorCode === ErrorCode.INVALID_REQUEST) return { window: undefined }
  return state && { window: decodeWindow(state.batches) }
}

/** Each number is the length of a range, and a last range fills the remaining offsets. Undefined for an empty state. */
function decodeWindow(batches: readonly StateBatch[]): RateWindow | undefined {
  const numbers = batches.slice(0, -1).map(({ firstOffset, lastOffset }) => lastOffset - firstOffset)
  const [version, leaderEpoch, priorEpoch, unknownUntilMs, ...pairs] = numbers
  if (version !== VERSION) return undefined

  const starts: Starts[] = []
  for (let at = 0; at + 1 < pairs.length; at += 2) starts.push({ timeMs: pairs[at], count: pairs[at + 1] })
  return { leaderEpoch, priorEpoch, unknownUntilMs, starts }
}
