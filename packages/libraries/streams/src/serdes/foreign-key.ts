// The messages between the two subtopologies of a foreign-key join, in the format of Kafka Streams.
import { DecodeError } from '@odradek/base'
import type { Serde } from '@odradek/client'
import { FieldWriter } from '../state/record-context.ts'
import { loadParts } from './load-schemas.ts'
import { derived, resolveSerde, type SerdeSource, toBytes } from './serde-source.ts'

/** Determines how the foreign table's side handles a subscription, and when it responds. */
export const Instruction = {
  DELETE_KEY_NO_PROPAGATE: 0,
  DELETE_KEY_AND_PROPAGATE: 1,
  PROPAGATE_NULL_IF_NO_FK_VAL_AVAILABLE: 2,
  PROPAGATE_ONLY_IF_FK_VAL_AVAILABLE: 3
} as const
export type Instruction = (typeof Instruction)[keyof typeof Instruction]

export interface Subscription<K> {
  /** The hash of the primary table's value, or null if there is no value. Responses for an older value are dropped. */
  readonly hash: Buffer | null
  readonly instruction: Instruction
  readonly primaryKey: K
  /** The partition for the response; null in version 0, which has no such field. */
  readonly primaryPartition: number | null
  readonly version: 0 | 1
}

export interface SubscriptionResponse<V> {
  readonly hash: Buffer | null
  readonly foreignValue: V | null
  /** Not serialized: used by the partitioner. */
  readonly primaryPartition: number | null
}

const NO_HASH = 0x80
const HASH_BYTES = 16

export function subscriptionSerde<K>(primaryKey: Serde<K>, pseudoTopic: () => string): Serde<Subscription<K>> {
  return {
    serialize({ hash, instruction, primaryKey: key, primaryPartition, version }) {
      const keyBytes = toBytes(primaryKey, key, pseudoTopic())
      const writer = new FieldWriter(2 + (hash?.length ?? 0) + keyBytes.length + (version === 0 ? 0 : 4))
      writer
        .byte(hash === null ? version | NO_HASH : version)
        .byte(instruction)
        .raw(hash)
        .raw(keyBytes)
      if (version > 0) writer.int(primaryPartition ?? -1)
      return writer.finish()
    },
    deserialize(bytes) {
      const version = bytes[0] & ~NO_HASH
      if (version !== 0 && version !== 1)
        throw new DecodeError(`a subscription of a foreign-key join has the unknown version ${version}`)
      const start = (bytes[0] & NO_HASH) === 0 ? 2 + HASH_BYTES : 2
      const end = bytes.length - (version === 0 ? 0 : 4)
      return {
        hash: start === 2 ? null : bytes.subarray(2, start),
        instruction: bytes[1] as Instruction,
        primaryKey: primaryKey.deserialize(bytes.subarray(start, end), pseudoTopic()),
        primaryPartition: version === 0 ? null : bytes.readInt32BE(end),
        version
      }
    }
  }
}

export function responseSerde<V>(value: Serde<V>): Serde<SubscriptionResponse<V>> {
  const valueStart = (bytes: Buffer): number => ((bytes[0] & NO_HASH) === 0 ? 1 + HASH_BYTES : 1)
  return {
    load: loadParts(value, (bytes) => [bytes.subarray(valueStart(bytes))]),
    serialize({ hash, foreignValue }, topic) {
      const bytes = foreignValue === null ? null : toBytes(value, foreignValue, topic)
      const writer = new FieldWriter(1 + (hash?.length ?? 0) + (bytes?.length ?? 0))
      return writer
        .byte(hash === null ? NO_HASH : 0)
        .raw(hash)
        .raw(bytes)
        .finish()
    },
    deserialize(bytes, topic) {
      const start = valueStart(bytes)
      const foreignValue = bytes.length > start ? value.deserialize(bytes.subarray(start), topic) : null
      return { hash: start === 1 ? null : bytes.subarray(1, start), foreignValue, primaryPartition: null }
    }
  }
}

export function subscriptionSerdeSource<K>(
  key: SerdeSource<K>,
  pseudoTopic: () => string
): SerdeSource<Subscription<K>> {
  return derived((defaults) => subscriptionSerde(resolveSerde(key, defaults, 'key'), pseudoTopic))
}

export function responseSerdeSource<V>(value: SerdeSource<V>): SerdeSource<SubscriptionResponse<V>> {
  return derived((defaults) => responseSerde(resolveSerde(value, defaults, 'value')))
}

/** All subscriptions of a foreign key begin with these bytes. */
export function foreignKeyPrefix(foreignKey: Buffer): Buffer {
  return new FieldWriter(4 + foreignKey.length).sized(foreignKey).finish()
}

export function combinedKey(foreignKey: Buffer, primaryKey: Buffer): Buffer {
  return new FieldWriter(4 + foreignKey.length + primaryKey.length).sized(foreignKey).raw(primaryKey).finish()
}

export function primaryKeyIn(combined: Buffer): Buffer {
  return combined.subarray(4 + combined.readInt32BE(0))
}
