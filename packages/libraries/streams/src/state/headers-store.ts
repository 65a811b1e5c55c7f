// Stores whose values keep the headers of their source record (KIP-1271). These headers become the headers of the
// changelog record. A tombstone gets the headers of the record that is being processed.

import type { RecordHeader } from '@odradek/protocol'
import { longBytes, readLong, toLatin1 } from './bytes.ts'
import { KeyValueBase, type ValueAndTimestamp } from './key-value-store.ts'
import { FieldReader, intBytes, sized } from './record-context.ts'
import { SessionBase } from './session-store.ts'
import type { ChangelogRecord } from './state-store.ts'
import { WindowBase } from './window-store.ts'

export interface ValueTimestampHeaders<V> extends ValueAndTimestamp<V> {
  readonly headers: readonly RecordHeader[]
}

/**
 * Encodes the timestamp, the header count, the headers and the value. As in Java 4.3, DSL operators pass no headers.
 */
function withHeaders(value: Buffer, timestamp: number, headers: readonly RecordHeader[] = []): Buffer {
  const parts = headers.flatMap((header) => [...sized(Buffer.from(header.key)), ...sized(header.value)])
  return Buffer.concat([longBytes(timestamp), intBytes(headers.length), ...parts, value])
}

function readStored(stored: Buffer): ValueTimestampHeaders<Buffer> {
  const reader = new FieldReader(stored)
  const timestamp = readLong(stored, 0)
  reader.position = 8
  const headers: RecordHeader[] = []
  for (let left = reader.int(); left > 0; left--) headers.push({ key: String(reader.sized()), value: reader.sized() })
  return { timestamp, headers, value: stored.subarray(reader.position) }
}

export class KeyValueStoreWithHeaders<K, V> extends KeyValueBase<K, V, ValueTimestampHeaders<V>> {
  restore({ key, value, timestamp, headers }: ChangelogRecord): void {
    this.write(toLatin1(key), value && withHeaders(value, timestamp, headers))
  }

  protected encode({ value, timestamp, headers }: ValueTimestampHeaders<V>): Buffer {
    return withHeaders(this.valueBytes(value), timestamp, headers)
  }

  protected decode(stored: Buffer): ValueTimestampHeaders<V> {
    const found = readStored(stored)
    return { ...found, value: this.valueFrom(found.value) }
  }

  protected logChange(key: Buffer, stored: Buffer | null): void {
    const found = stored === null ? undefined : readStored(stored)
    this.log(key, found?.value ?? null, found?.timestamp, found?.headers ?? this.context.record().headers)
  }
}

export class WindowStoreWithHeaders<K, V> extends WindowBase<K, V, ValueTimestampHeaders<V>> {
  protected encode({ value, timestamp, headers }: ValueTimestampHeaders<V>): Buffer {
    return withHeaders(this.valueBytes(value), timestamp, headers)
  }

  protected decode(stored: Buffer): ValueTimestampHeaders<V> {
    const found = readStored(stored)
    return { ...found, value: this.valueFrom(found.value) }
  }

  protected logChange(key: Buffer, stored: Buffer | null): void {
    const found = stored === null ? undefined : readStored(stored)
    this.log(key, found?.value ?? null, found?.timestamp, found?.headers ?? this.context.record().headers)
  }

  protected fromLog(value: Buffer, timestamp: number, headers: readonly RecordHeader[]): Buffer {
    return withHeaders(value, timestamp, headers)
  }
}

export interface AggregationWithHeaders<V> {
  readonly aggregation: V
  readonly headers: readonly RecordHeader[]
}

export class SessionStoreWithHeaders<K, V> extends SessionBase<K, V, AggregationWithHeaders<V>> {
  protected encode({ aggregation, headers }: AggregationWithHeaders<V>): Buffer {
    return this.fromLog(this.valueBytes(aggregation), headers)
  }

  protected decode(stored: Buffer): AggregationWithHeaders<V> {
    const { value, headers } = readStored(stored)
    return { aggregation: this.valueFrom(value), headers }
  }

  protected logChange(key: Buffer, stored: Buffer | null, _?: unknown, timestamp?: number): void {
    const found = stored === null ? undefined : readStored(stored)
    this.log(key, found?.value ?? null, timestamp, found?.headers ?? this.context.record().headers)
  }

  protected fromLog(value: Buffer, headers: readonly RecordHeader[]): Buffer {
    return withHeaders(value, -1, headers)
  }
}
