// The content of a store, as the goldens print it.
import { LONG_MAX } from '@odradek/base'
import type { Windowed } from '../../src/dsl/windows.ts'
import { Instruction, type Subscription } from '../../src/serdes/foreign-key.ts'
import { KeyValueStore, TimestampedKeyValueStore, type ValueAndTimestamp } from '../../src/state/key-value-store.ts'
import { OuterJoinStore } from '../../src/state/outer-join-store.ts'
import { SessionStore } from '../../src/state/session-store.ts'
import { VersionedKeyValueStore } from '../../src/state/versioned-store.ts'
import { TimestampedWindowStore, WindowStore } from '../../src/state/window-store.ts'
import type { TopologyTestDriver } from '../../src/testing/topology-test-driver.ts'

const noHeaders = 'RecordHeaders(headers = [], isReadOnly = false)'
const withHeaders = (value: unknown, timestamp: number): string =>
  `ValueTimestampHeaders{value=${value}, timestamp=${timestamp}, headers=${noHeaders}}`
const windowOf = ({ key, window: { start, end } }: Windowed): object => ({
  key,
  start,
  end: end === LONG_MAX ? 2n ** 63n - 1n : end
})

function keyText(key: unknown): unknown {
  if (!Buffer.isBuffer(key)) return key
  return [...key]
    .map((byte) =>
      byte >= 32 && byte < 127 ? String.fromCharCode(byte) : `\\x${byte.toString(16).toUpperCase().padStart(2, '0')}`
    )
    .join('')
}

function subscriptionText({ version, primaryKey, instruction, hash, primaryPartition }: Subscription<unknown>): string {
  const name = Object.entries(Instruction).find(([, code]) => code === instruction)?.[0]
  const longs = hash === null ? null : `[${hash.readBigInt64BE(0)}, ${hash.readBigInt64BE(8)}]`
  return `SubscriptionWrapper{version=${version}, primaryKey=${primaryKey}, instruction=${name}, hash=${longs}, primaryPartition=${primaryPartition}}`
}

function isSubscription(value: unknown): value is Subscription<unknown> {
  return typeof value === 'object' && value !== null && 'instruction' in value
}

function timestampedText(key: unknown, { value, timestamp }: ValueAndTimestamp<unknown>): object {
  if (isSubscription(value)) return { key: keyText(key), value: withHeaders(subscriptionText(value), timestamp) }
  return { key, value: String(value), timestamp }
}

export function dumpStore(driver: TopologyTestDriver, name: string): object[] | undefined {
  const store = driver.getStateStore(name)
  if (store instanceof KeyValueStore) return [...store.all()].map(([key, value]) => ({ key, value: String(value) }))
  if (store instanceof TimestampedKeyValueStore)
    return [...store.all()].map(([key, found]) => timestampedText(key, found))
  if (store instanceof VersionedKeyValueStore)
    return [...store.all()].map(([key, { value, timestamp }]) => ({ key, value: String(value), timestamp }))
  if (store instanceof TimestampedWindowStore)
    return [...store.all()].map(([key, { value, timestamp }]) => ({
      ...windowOf(key),
      value: String(value),
      timestamp
    }))
  if (store instanceof WindowStore)
    return [...store.all()].map(([key, value]) => ({ ...windowOf(key), value: withHeaders(value, -1) }))
  if (store instanceof SessionStore)
    return [...store.all()].map(([key, value]) => ({ ...windowOf(key), value: String(value) }))
  if (store instanceof OuterJoinStore)
    return [...store.all()].map(({ key, timestamp, side, value }) => ({
      key: `<${side},${key}:${timestamp}>`,
      value: `<${side},${value}>`
    }))
  return undefined
}
