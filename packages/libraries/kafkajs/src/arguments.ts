// Runtime argument checks for JavaScript callers. kafkajs rejects the same arguments before it sends anything.
import { KafkaJSNonRetriableError } from './errors.ts'

export function invalid(what: string, value: unknown): KafkaJSNonRetriableError {
  return new KafkaJSNonRetriableError(`Invalid ${what} ${typeof value === 'object' ? JSON.stringify(value) : value}`)
}

export function requireString(what: string, value: unknown): string {
  if (typeof value !== 'string' || value === '') throw invalid(what, value)
  return value
}

export function requireList(what: string, value: unknown): void {
  if (!Array.isArray(value)) throw invalid(`${what} array`, value)
}

export function requireEntries(what: string, value: readonly unknown[]): void {
  if (!Array.isArray(value) || value.length === 0) throw invalid(`${what} array`, value)
}

/** Validates a list of entries, and returns their topic names. */
export function requireDistinctTopics(entries: readonly { readonly topic: string }[]): string[] {
  requireList('topics', entries)
  const names = entries.map((entry) => entry?.topic)
  if (names.some((name) => typeof name !== 'string'))
    throw new KafkaJSNonRetriableError('Invalid topics array, the topic names have to be a valid string')
  if (new Set(names).size < names.length)
    throw new KafkaJSNonRetriableError('Invalid topics array, it cannot have multiple entries for the same topic')
  return names
}

/** Validates a list of partition numbers or broker ids. */
export function requireIds(what: string, ids: readonly unknown[]): void {
  if (!Array.isArray(ids) || ids.some((id) => typeof id !== 'number' || id < 0)) throw invalid(what, ids)
}
