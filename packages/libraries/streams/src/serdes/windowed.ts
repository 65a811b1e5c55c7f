// Windowed keys, in the formats of Kafka's TimeWindowedSerializer (key, start) and SessionWindowedSerializer (key, end,
// start).

import { type DurationInput, LONG_MAX, readDuration } from '@odradek/base'
import type { Serde } from '@odradek/client'
import { Windowed } from '../dsl/windows.ts'
import { longBytes, readLong } from '../state/bytes.ts'
import { derived, resolveSerde, type SerdeSource, toBytes, wrapping } from './serde-source.ts'

/** The partition of a record with such a key depends only on the key without its window. */
export interface WindowedSerde<K> extends Serde<Windowed<K>> {
  baseKey(key: Windowed<K>, topic: string): Buffer
}

/** The end of a window is not encoded: it follows from `sizeMs`. */
export function timeWindowed<K>(key: Serde<K>, size: DurationInput): WindowedSerde<K> {
  // Without a size, as in Java, only the start of a window can be read.
  const sizeMs = typeof size === 'object' ? readDuration('sizeMs', size) : size
  return wrapping(key, (inner) => withTimeWindow(inner, sizeMs))
}

function withTimeWindow<K>(key: Serde<K>, sizeMs: number): WindowedSerde<K> {
  return {
    serialize: ({ key: inner, window }, topic) => Buffer.concat([toBytes(key, inner, topic), longBytes(window.start)]),
    deserialize(bytes, topic) {
      const start = readLong(bytes, bytes.length - 8)
      const end = Math.min(LONG_MAX, start + sizeMs)
      return new Windowed(key.deserialize(bytes.subarray(0, -8), topic), { start, end })
    },
    baseKey: ({ key: inner }, topic) => toBytes(key, inner, topic)
  }
}

export function sessionWindowed<K>(key: Serde<K>): WindowedSerde<K> {
  return wrapping(key, withSessionWindow)
}

function withSessionWindow<K>(key: Serde<K>): WindowedSerde<K> {
  return {
    serialize: ({ key: inner, window }, topic) =>
      Buffer.concat([toBytes(key, inner, topic), longBytes(window.end), longBytes(window.start)]),
    deserialize(bytes, topic) {
      const window = { start: readLong(bytes, bytes.length - 8), end: readLong(bytes, bytes.length - 16) }
      return new Windowed(key.deserialize(bytes.subarray(0, -16), topic), window)
    },
    baseKey: ({ key: inner }, topic) => toBytes(key, inner, topic)
  }
}

export function isWindowedSerde(serde: object): serde is WindowedSerde<unknown> {
  return 'baseKey' in serde
}

export function timeWindowedSource<K>(key: SerdeSource<K>, sizeMs: number): SerdeSource<Windowed<K>> {
  return derived((defaults) => withTimeWindow(resolveSerde(key, defaults, 'key'), sizeMs))
}

export function sessionWindowedSource<K>(key: SerdeSource<K>): SerdeSource<Windowed<K>> {
  return derived((defaults) => withSessionWindow(resolveSerde(key, defaults, 'key')))
}
