// A Streams application turns off the retention of its windowed changelogs with a sentinel, so that the brokers delete
// no open windows. A file that was exported earlier still has the previous retention, and restores it only with
// --allow-loss.
import { hasChangelogSentinel, readTopicDurationMs } from '@odradek/base'
import type { DeclaredTopic } from '../declarations.ts'
import type { TopicState } from './topic-state.ts'

const SENTINEL_SETTINGS = ['cleanup.policy', 'retention.ms']

/**
 * Replaces the declared retention of such a changelog with its current one, unless the declaration keeps every window.
 * Undefined if the declaration applies as it is.
 */
export function keepSentinel(
  topic: DeclaredTopic,
  { own }: TopicState
): { topic: DeclaredTopic; note: string } | undefined {
  const current = Object.fromEntries(Array.from(own, ([name, { value }]) => [name, value]))
  if (!topic.name.endsWith('-changelog') || !hasChangelogSentinel(current)) return undefined

  const after = { ...current, ...topic.configs }
  // The policy must be declared, because `compact` may be part of the sentinel.
  const keepsEveryWindow =
    topic.configs['cleanup.policy'] === 'compact' || readTopicDurationMs(after['retention.ms'], 0) === Infinity
  if (keepsEveryWindow && !hasChangelogSentinel(after)) return undefined

  // The brokers' default size limit could delete open windows too.
  const names = [...SENTINEL_SETTINGS, ...(after['retention.bytes'] === null ? ['retention.bytes'] : [])]
  const kept = names.filter((name) => own.has(name) && after[name] !== current[name])
  if (kept.length === 0) return undefined

  const configs = { ...topic.configs, ...Object.fromEntries(kept.map((name) => [name, current[name]])) }
  const listed = kept.map((name) => `${name}=${current[name]}`).join(', ')
  const note = `keeps ${listed}, with which a Streams application protects its open windows: use --allow-loss with odradek apply to override this`
  return { topic: { ...topic, configs }, note }
}
