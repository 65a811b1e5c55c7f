// Foreign-key joins of tables. The primary side sends a subscription to the task that owns the foreign key. That task
// stores the subscription, and responds immediately and after each change of the foreign value. A response is ignored
// if the primary value has changed in the meantime.
//
// Invariant: a response for an existing row is dropped only if this task has sent a newer subscription for that row.
// A different hash does not prove that, because another version of the program may have serialized the row differently.
import type { Serde } from '@odradek/client'
import { requireSynchronous } from '../../errors.ts'
import {
  combinedKey,
  foreignKeyPrefix,
  Instruction,
  primaryKeyIn,
  type Subscription,
  type SubscriptionResponse
} from '../../serdes/foreign-key.ts'
import { murmur3 } from '../../serdes/murmur3.ts'
import { SentSubscriptions } from '../../serdes/sent-subscriptions.ts'
import { resolveSerde, type SerdeSource, toBytes } from '../../serdes/serde-source.ts'
import type { TimestampedKeyValueStore, ValueAndTimestamp } from '../../state/key-value-store.ts'
import type { StoreBuilder } from '../../state/state-store.ts'
import type { Change, StreamRecord } from '../record.ts'
import { type TableReader, type TableView, taskContext } from '../table.ts'
import type { Processor, TaskContext } from '../types.ts'
import type { Joiner } from './stream-join.ts'

export interface ForeignKeyJoin {
  readonly foreignKeyOf: (key: unknown, value: unknown) => unknown
  readonly joiner: Joiner<unknown, unknown, unknown>
  readonly isLeft: boolean
  readonly key: SerdeSource<unknown>
  readonly value: SerdeSource<unknown>
  readonly foreignKey: SerdeSource<unknown>
  /** The prefix of the topic names for serializers. */
  readonly topic: string
  readonly subscriptionSink: string
  /** Shared by the join's processors in each task, which is identified by its `metadata` object. */
  readonly sentByTask: WeakMap<object, SentSubscriptions>
}

export type SubscriptionStore = TimestampedKeyValueStore<Buffer, Subscription<unknown>>

interface Operator {
  get(): Processor
  stores(): readonly StoreBuilder[]
  /** Set for a versioned table, whose out-of-order changes are ignored. */
  isVersioned: boolean
}

function operator(get: (self: Operator) => Processor, stores: readonly StoreBuilder[] = []): Operator {
  const self: Operator = { isVersioned: false, stores: () => stores, get: () => get(self) }
  return self
}

function openSent({ sentByTask, key, topic }: ForeignKeyJoin, { metadata, serdes }: TaskContext): SentSubscriptions {
  const keys = resolveSerde(key, serdes, 'key')
  const sent = sentByTask.get(metadata) ?? new SentSubscriptions((row) => toBytes(keys, row, `${topic}-pk`))
  sentByTask.set(metadata, sent)
  return sent
}

/** On the side of the primary table: subscribes to the new foreign key, and unsubscribes from the old one. */
export function subscribe(join: ForeignKeyJoin): Operator {
  const { foreignKeyOf, isLeft, value: valueSource, foreignKey, topic } = join
  return operator((self) => {
    let context: TaskContext
    let sent: SentSubscriptions
    let values: Serde<unknown>
    let keys: Serde<unknown>
    let primaryPartition: number
    const isSame = (a: unknown, b: unknown): boolean =>
      a === b || (a !== null && b !== null && toBytes(keys, a, `${topic}-fk`).equals(toBytes(keys, b, `${topic}-fk`)))
    return {
      init(given) {
        context = taskContext(given)
        // A change that a punctuator has caused has no input record whose partition could be used.
        primaryPartition = Number(context.taskId.split('_')[1])
        sent = openSent(join, context)
        values = resolveSerde(valueSource, context.serdes, 'value')
        keys = resolveSerde(foreignKey, context.serdes, 'key')
      },
      process(record) {
        const { key, value: change } = record as StreamRecord<unknown, Change<unknown>>
        const { newValue, oldValue, isLatest } = change
        if (self.isVersioned && !isLatest) return context.dropped('its versioned table has a newer record')
        if (oldValue === null && newValue === null) return
        const keyIn = (value: unknown): unknown =>
          value === null ? null : (requireSynchronous(foreignKeyOf(key, value)) ?? null)
        const old = keyIn(oldValue)
        const fresh = keyIn(newValue)
        const hash = newValue === null ? null : murmur3(toBytes(values, newValue, `${topic}-vh`))
        const emit = (to: unknown, instruction: Instruction): void => {
          context.forward(
            record.withKey(to).withValue({ hash, instruction, primaryKey: key, primaryPartition, version: 1 })
          )
        }
        for (const [to, instruction] of instructions({ old, fresh, isLeft, isSame: isSame(old, fresh) }))
          emit(to, instruction)
        sent.record(key, hash)
        if (!isLeft && newValue !== null && fresh === null) context.dropped('its value has no foreign key')
      }
    }
  })
}

interface KeyChange {
  readonly old: unknown
  readonly fresh: unknown
  readonly isSame: boolean
  readonly isLeft: boolean
}

function instructions({ old, fresh, isSame, isLeft }: KeyChange): [foreignKey: unknown, instruction: Instruction][] {
  const leave: [unknown, Instruction][] = old === null || isSame ? [] : [[old, Instruction.DELETE_KEY_NO_PROPAGATE]]
  if (isLeft) return [...leave, [fresh, Instruction.PROPAGATE_NULL_IF_NO_FK_VAL_AVAILABLE]]
  if (fresh === null) return old === null ? [] : [[old, Instruction.DELETE_KEY_AND_PROPAGATE]]
  if (leave.length > 0) return [...leave, [fresh, Instruction.PROPAGATE_NULL_IF_NO_FK_VAL_AVAILABLE]]
  return [[fresh, Instruction.PROPAGATE_ONLY_IF_FK_VAL_AVAILABLE]]
}

/** On the side of the foreign table: stores or removes a subscription, and forwards it for a response. */
export function receive({ key, foreignKey, topic }: ForeignKeyJoin, store: StoreBuilder<SubscriptionStore>): Operator {
  return operator(() => {
    let context: TaskContext
    let subscriptions: SubscriptionStore
    let keys: Serde<unknown>
    let foreignKeys: Serde<unknown>
    return {
      init(given) {
        context = taskContext(given)
        subscriptions = given.getStateStore(store.name)
        keys = resolveSerde(key, context.serdes, 'key')
        foreignKeys = resolveSerde(foreignKey, context.serdes, 'key')
      },
      process(record) {
        const { key: to, value, timestamp, headers } = record as StreamRecord<unknown, Subscription<unknown>>
        const { instruction, primaryKey } = value
        if (to === null && instruction !== Instruction.PROPAGATE_NULL_IF_NO_FK_VAL_AVAILABLE)
          return context.dropped('its value has no foreign key')
        if (to !== null) {
          const combined = combinedKey(
            toBytes(foreignKeys, to, `${topic}-fk`),
            toBytes(keys, primaryKey, `${topic}-pk`)
          )
          const isGone =
            instruction === Instruction.DELETE_KEY_AND_PROPAGATE || instruction === Instruction.DELETE_KEY_NO_PROPAGATE
          subscriptions.put(combined, isGone ? null : { value, timestamp }, headers)
        }
        context.forward(record)
      }
    }
  }, [store])
}

/** Responds to a subscription with the current foreign value. */
export function subscriptionJoin(foreign: TableView<unknown, unknown>): Operator {
  return operator(() => {
    let context: TaskContext
    let reader: TableReader<unknown, unknown>
    return {
      init(given) {
        context = taskContext(given)
        reader = foreign.open(context, 'flushed')
      },
      process(record) {
        const { key, value, timestamp } = record as StreamRecord<unknown, Subscription<unknown>>
        const { instruction, hash, primaryPartition, primaryKey } = value
        const found = key === null ? undefined : reader.get(key)
        if (instruction === Instruction.DELETE_KEY_NO_PROPAGATE) return
        if (instruction === Instruction.PROPAGATE_ONLY_IF_FK_VAL_AVAILABLE && found === undefined) return
        const foreignValue = instruction === Instruction.DELETE_KEY_AND_PROPAGATE ? null : (found?.value ?? null)
        const response: SubscriptionResponse<unknown> = { hash, foreignValue, primaryPartition }
        context.forward(
          record
            .withKey(primaryKey)
            .withValue(response)
            .withTimestamp(Math.max(timestamp, found?.timestamp ?? timestamp))
        )
      }
    }
  })
}

/** Responds to all subscriptions of a foreign key when its value changes. */
export function foreignTableJoin(
  { key, foreignKey, topic }: ForeignKeyJoin,
  store: StoreBuilder<SubscriptionStore>
): Operator {
  return operator(
    (self) => {
      let context: TaskContext
      let subscriptions: SubscriptionStore
      let keys: Serde<unknown>
      let foreignKeys: Serde<unknown>
      return {
        init(given) {
          context = taskContext(given)
          subscriptions = given.getStateStore(store.name)
          keys = resolveSerde(key, context.serdes, 'key')
          foreignKeys = resolveSerde(foreignKey, context.serdes, 'key')
        },
        process(record) {
          const { key: changed, value } = record as StreamRecord<unknown, Change<unknown>>
          if (changed === null) return context.dropped('it has no key')
          if (self.isVersioned && !value.isLatest) return context.dropped('its versioned table has a newer record')
          const prefix = foreignKeyPrefix(toBytes(foreignKeys, changed, `${topic}-fk`))
          context.forEach(subscriptions.withPrefix(prefix), ([combined, { value: subscription }]) => {
            const { hash, primaryPartition } = subscription
            const primaryKey = keys.deserialize(primaryKeyIn(combined), `${topic}-pk`)
            const response: SubscriptionResponse<unknown> = { hash, foreignValue: value.newValue, primaryPartition }
            context.forward(record.withKey(primaryKey).withValue(response))
          })
        }
      }
    },
    [store]
  )
}

/** A prefix that distinguishes the hash of a foreign key from the hash of a value with the same bytes. */
const FOREIGN_KEY_HASH_PREFIX = Buffer.from('\0foreign key\0')

const isSameHash = (a: Buffer | null, b: Buffer | null): boolean => (a === null || b === null ? a === b : a.equals(b))

/**
 * Handles a response on the side of the primary table: joins if the primary value has not changed since the request.
 */
export function responseJoin(join: ForeignKeyJoin, primary: TableView<unknown, unknown>): Operator {
  const { foreignKeyOf, joiner, isLeft, value: valueSource, foreignKey, topic, subscriptionSink } = join
  return operator(() => {
    let context: TaskContext
    let reader: TableReader<unknown, unknown>
    let values: Serde<unknown>
    let keys: Serde<unknown>
    let sent: SentSubscriptions
    // A value that is serialized non-deterministically, as with encryption, never matches a response. Its foreign key
    // is hashed instead.
    const hashKey = (to: unknown): Buffer =>
      murmur3(Buffer.concat([FOREIGN_KEY_HASH_PREFIX, toBytes(keys, to, `${topic}-fk`)]))
    const resubscribe = (
      record: StreamRecord,
      found: ValueAndTimestamp<unknown> | undefined,
      to: unknown,
      hash: Buffer | null
    ): void => {
      const subscription: Subscription<unknown> = {
        hash,
        instruction: Instruction.PROPAGATE_NULL_IF_NO_FK_VAL_AVAILABLE,
        primaryKey: record.key,
        primaryPartition: context.record.partition,
        version: 1
      }
      const latest = record.withTimestamp(Math.max(record.timestamp, found?.timestamp ?? -1))
      if (to !== null) context.sendTo(subscriptionSink, latest.withKey(to).withValue(subscription))
      else context.forward(latest.withValue(isLeft ? requireSynchronous(joiner(found?.value, null, record.key)) : null))
    }
    return {
      init(given) {
        context = taskContext(given)
        sent = openSent(join, context)
        reader = primary.open(context, 'flushed')
        keys = resolveSerde(foreignKey, context.serdes, 'key')
        values = resolveSerde(valueSource, context.serdes, 'value')
      },
      process(record) {
        const { key, value } = record as StreamRecord<unknown, SubscriptionResponse<unknown>>
        const found = reader.get(key)
        const hash = found === undefined ? null : murmur3(toBytes(values, found.value, `${topic}-vh`))
        sent.onResponse(key)
        if (!isSameHash(hash, value.hash)) {
          const to = found === undefined ? null : (requireSynchronous(foreignKeyOf(key, found.value)) ?? null)
          const keyHash = to === null ? null : hashKey(to)
          if (to === null || !isSameHash(keyHash, value.hash)) {
            const needsResponse = hash !== null && (isLeft || to !== null)
            if (needsResponse && !sent.isLatest(key, hash)) {
              if (to !== null) sent.recordRenewal(key, hash)
              return resubscribe(record, found, to, sent.hasUnstableHashes ? keyHash : hash)
            }
            // An outdated response may be the only response that deletes the row, because an inner join sends no
            // response to later subscriptions without a match. The outdated response cannot simply be applied, because
            // a newer response from another partition may have overtaken it, so the row is resubscribed instead.
            if (!isLeft && value.foreignValue === null) resubscribe(record, found, to, hash)
            return context.dropped('the value that it responds to has changed since', 'superseded')
          }
        }
        const hasResult = value.foreignValue !== null || (isLeft && found !== undefined)
        context.forward(
          record.withValue(hasResult ? requireSynchronous(joiner(found?.value ?? null, value.foreignValue, key)) : null)
        )
      }
    }
  })
}
