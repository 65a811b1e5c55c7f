// Parses the `auto.offset.reset` setting.
import { durationToMs } from '@odradek/java'
import { invalidConfig } from '../../options.ts'
import type { ResetStrategy } from './partition-state.ts'

/** Returns undefined for `none`, with which a missing offset is an error. */
export function parseResetStrategy(text: string): ResetStrategy | undefined {
  const lower = text.toLowerCase()
  if (lower === 'none') return undefined
  if (lower === 'earliest' || lower === 'latest') return { kind: lower }
  if (lower.startsWith('by_duration:'))
    return { kind: 'by_duration', durationMs: parseDuration(text.slice('by_duration:'.length)) }
  throw invalidConfig(`auto.offset.reset is "${text}": it must be earliest, latest, none or by_duration:PnDTnHnMn.nS`)
}

/** Converts an ISO 8601 duration, in the syntax of java.time.Duration, to ms. */
export function parseDuration(text: string): number {
  const durationMs = durationToMs(text)
  if (durationMs === undefined || durationMs < 0)
    throw invalidConfig(`"${text}" is not a duration of the form PnDTnHnMn.nS`)
  return Math.floor(durationMs)
}
