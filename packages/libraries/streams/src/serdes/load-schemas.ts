// Deserializers are synchronous. A schema registry deserializer fetches unknown schemas in `load`, which is awaited
// before `deserialize` is called.

import type { Deserializer } from '@odradek/client'
import type { RecordHeader } from '@odradek/protocol'

interface Bytes {
  readonly key?: Buffer | null
  readonly value: Buffer | null
  readonly headers?: readonly RecordHeader[]
}

type Readers = { readonly [part in 'key' | 'value']?: Deserializer<unknown> }

/**
 * Returns undefined if neither deserializer has `load`. Rejects only for retriable registry errors, because the record
 * must not be treated as unreadable in that case. `deserialize` reports all other failures.
 */
export function loadSchemas(readers: Readers, topic: string, records: readonly Bytes[]): Promise<void> | undefined {
  return readers.key?.load === undefined && readers.value?.load === undefined
    ? undefined
    : loadAll(readers, topic, records)
}

/**
 * The `load` of a format that embeds values. During a rolling deployment, another instance can write them with a schema
 * that this instance has not seen.
 */
export function loadParts(
  inner: Deserializer<unknown>,
  split: (bytes: Buffer) => readonly (Buffer | null)[]
): Deserializer<unknown>['load'] {
  if (inner.load === undefined) return undefined
  return (bytes, topic) => {
    const pending = split(bytes).flatMap((part) => (part?.length ? (inner.load?.(part, topic, 'value') ?? []) : []))
    return pending.length === 0 ? undefined : Promise.all(pending).then(() => undefined)
  }
}

async function loadAll(readers: Readers, topic: string, records: readonly Bytes[]): Promise<void> {
  for (const record of records) {
    for (const part of ['key', 'value'] as const) {
      try {
        const bytes = record[part] ?? null
        const reader = readers[part]
        const loading =
          bytes === null
            ? undefined
            : reader?.load?.(reader.withHeaders?.(bytes, record.headers ?? [], part) ?? bytes, topic, part)
        if (loading !== undefined) await loading
      } catch (error) {
        if ((error as { readonly retriable?: boolean } | undefined)?.retriable) throw error
      }
    }
  }
}
