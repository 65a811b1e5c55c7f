// Refuses a batch that its producer has marked as delayed, if its records could be delivered early: the topic has no
// delayed delivery, or their times were computed from a wrong clock (docs/internals/delivery-at-a-time.md).
import { DELAY_CLOCK_TOLERANCE_MS, ErrorCode } from '@odradek/protocol'
import type { LogConfig } from '@odradek/storage'

/** The code is retriable, so that the producer's later batches do not overtake this one (refused-batches.ts). */
const errorCode = ErrorCode.THROTTLING_QUOTA_EXCEEDED

/** `condition` is the value of the tag DELAY_CONDITION. */
export function checkDelayCondition(condition: Buffer, { deliversAtTime }: LogConfig, nowMs: number) {
  if (!deliversAtTime) return { errorCode, message: 'Delayed records need odradek.deliver.at.enable=true on the topic' }

  const errorMs = condition.length === 8 ? Math.abs(nowMs - Number(condition.readBigInt64BE())) : 0
  if (errorMs <= DELAY_CLOCK_TOLERANCE_MS) return undefined
  return { errorCode, message: `The leader's clock is ${errorMs} ms from the time that the producer expects` }
}
