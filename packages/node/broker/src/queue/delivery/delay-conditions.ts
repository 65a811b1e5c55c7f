// Refuses a batch that its producer has marked as delayed, if its records could be delivered early: the topic has no
// delayed delivery, or their times were computed from a wrong clock (docs/internals/delivery-at-a-time.md).
import {
  DELAY_CLOCK_TOLERANCE_MS,
  ErrorCode,
  ExtensionTag,
  extensionField,
  hasExtension,
  readExtension,
  type UnknownTaggedField
} from '@odradek/protocol'
import type { LogConfig } from '@odradek/storage'

/** The code is retriable, so that the producer's later batches do not overtake this one (produce/refused-batches.ts). */
const errorCode = ErrorCode.THROTTLING_QUOTA_EXCEEDED
const DELAYS_CHECKED = [extensionField(ExtensionTag.DELAY_CONDITION)]

/** One partition of a Produce request. */
interface Tagged {
  readonly unknownTaggedFields?: readonly UnknownTaggedField[] | undefined
}

/** Tells the producer of a delayed batch that this broker knows the condition. */
export function confirmDelayCheck(data: Tagged, response: { unknownTaggedFields?: unknown }): void {
  if (data.unknownTaggedFields === undefined) return
  if (hasExtension(data, ExtensionTag.DELAY_CONDITION)) response.unknownTaggedFields = DELAYS_CHECKED
}

export function checkDelayCondition(data: Tagged, { deliversAtTime }: LogConfig, nowMs: number) {
  const condition = readExtension(data, ExtensionTag.DELAY_CONDITION)
  if (condition === undefined) return undefined
  if (!deliversAtTime) return { errorCode, message: 'Delayed records need odradek.deliver.at.enable=true on the topic' }

  const errorMs = condition.length === 8 ? Math.abs(nowMs - Number(condition.readBigInt64BE())) : 0
  if (errorMs <= DELAY_CLOCK_TOLERANCE_MS) return undefined
  return { errorCode, message: `The leader's clock is ${errorMs} ms from the time that the producer expects` }
}
