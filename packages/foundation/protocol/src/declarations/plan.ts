// Decides how a topic's settings follow a program's declaration (docs/internals/declarations.md). The controller decides
// with the recorded declarations. On other brokers, the client decides without any.
//
// Invariant: a setting changes only if it has no override and no recorded declaration, or if its override equals the
// recorded declaration. No change makes the topic keep fewer records.
import { readTopicDurationMs } from '@odradek/base'
import { QUEUE_SETTINGS, REMOVED_LIMIT } from '../queues/queue-limits.ts'

/** Null declares that the topic has no override. */
export type DeclaredSettings = Readonly<Record<string, string | null>>

export interface TopicDeclaration {
  readonly settings: DeclaredSettings
  /** The topic gets dead letters, so it must not inherit a retention. */
  readonly hasDeadLetters?: boolean | undefined
}

export interface RecordedSetting {
  /** The last value that the setting had because a program declared it. */
  readonly value: string | null
  /** The values that `value` has replaced, latest first. Instances of an older version may still declare them. */
  readonly former: readonly (string | null)[]
}

export interface TopicFacts {
  readonly settings: ReadonlyMap<string, { readonly value: string | null; readonly isOverride: boolean }>
  readonly recorded: ReadonlyMap<string, RecordedSetting>
}

export interface Obstacle {
  readonly name: string
  readonly reason: 'operator' | 'fixed' | 'keepsFewer' | 'denied' | 'refused'
  /** The broker's reason for a refusal. */
  readonly message?: string | null | undefined
}

export type DeclarationStep = { readonly name: string; readonly value: string | null } & (
  | { readonly kind: 'recorded' }
  | { readonly kind: 'blocked'; readonly reason: Obstacle['reason'] }
  /** `adopt` only records a value that the topic already has. */
  | { readonly kind: 'change' | 'adopt'; readonly entry: RecordedSetting }
)

export const DEAD_LETTER_SETTINGS: Readonly<Record<string, string>> = { 'retention.ms': '-1', 'retention.bytes': '-1' }

const POLICY = 'cleanup.policy'
/** Any change of these can delete records. */
const FIXED = [POLICY, 'remote.storage.enable']
/** A lower value deletes records earlier. A negative one is no limit. */
const RETENTIONS = ['retention.ms', 'retention.bytes', 'delete.retention.ms', 'min.compaction.lag.ms']
const FORMER_MAX = 8

/** Returns at most one step for each setting. */
export function planDeclaration({ settings, hasDeadLetters }: TopicDeclaration, topic: TopicFacts): DeclarationStep[] {
  const steps = Object.entries(settings).flatMap(([name, value]) => planSetting(name, value, topic) ?? [])
  if (!hasDeadLetters) return steps

  for (const [name, value] of Object.entries(DEAD_LETTER_SETTINGS)) {
    const current = topic.settings.get(name)
    const inheritsLimit = current?.isOverride === false && toLimit(current.value) < Infinity
    if (inheritsLimit && !(name in settings)) steps.push({ kind: 'change', name, value, entry: { value, former: [] } })
  }
  return steps
}

function planSetting(name: string, value: string | null, topic: TopicFacts): DeclarationStep | undefined {
  const recorded = topic.recorded.get(name)
  if (recorded !== undefined && isSameSetting(recorded.value, value)) return { kind: 'recorded', name, value }

  const { value: current = null, isOverride = false } = topic.settings.get(name) ?? {}
  const override = isOverride ? current : null
  const replaced = recorded === undefined ? [current] : [recorded.value, ...recorded.former]
  const entry = { value, former: replaced.filter((each) => !isSameSetting(each, value)).slice(0, FORMER_MAX) }
  if (isSameSetting(override, value)) return { kind: 'adopt', name, value, entry }
  if (isSameSetting(current === REMOVED_LIMIT && value === null ? null : current, value)) return undefined

  const blocked = (reason: Obstacle['reason']): DeclarationStep => ({ kind: 'blocked', name, value, reason })
  if (recorded === undefined && isOverride) {
    // The override may also be an earlier declaration that nobody has recorded, so a harmful difference is reported.
    const isHarmful = QUEUE_SETTINGS.includes(name) ? current !== REMOVED_LIMIT : keepsFewer(name, current, value)
    return isHarmful ? blocked('operator') : undefined
  }
  if (FIXED.includes(name)) return blocked('fixed')
  if (recorded !== undefined && !isSameSetting(recorded.value, override)) return blocked('operator')
  return keepsFewer(name, value, current) ? blocked('keepsFewer') : { kind: 'change', name, value, entry }
}

/** True if a topic with `value` deletes records that one with `other` keeps. */
function keepsFewer(name: string, value: string | null, other: string | null): boolean {
  if (name === POLICY) return (value?.match(/\w+/g) ?? []).some((policy) => !other?.includes(policy))
  // The inherited value that would replace an override is not known here.
  return RETENTIONS.includes(name) && (value === null || toLimit(value) < toLimit(other))
}

/** A size has the same forms of "no limit" as a duration. A malformed value is left for the brokers to refuse. */
function toLimit(value: string | null): number {
  return readTopicDurationMs(value, Infinity)
}

export function isSameSetting(a: string | null, b: string | null): boolean {
  return a === null || b === null ? a === b : normalizeSetting(a) === normalizeSetting(b)
}

/** Gives the spellings of a number, a boolean or a list one form, as a broker does before it returns a value. */
export function normalizeSetting(text: string): string {
  // A long can exceed the precision of a JavaScript number.
  const plain = text.toLowerCase().replace(/\s/g, '')
  if (/^[+-]?\d+$/.test(plain)) return String(BigInt(plain))
  return Number.isNaN(+plain) || !plain ? [...new Set(plain.split(','))].sort().join() : String(+plain)
}
