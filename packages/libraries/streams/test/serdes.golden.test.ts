// The bytes that stores, changelogs, repartition topics and groups have are those of the Java library, both ways.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string } from '@odradek/client'
import { openGoldens } from '@odradek/testkit'
import { type AssignmentInfo, decodeAssignmentInfo, encodeAssignmentInfo } from '../src/assignment/assignment-info.ts'
import { decodeSubscriptionInfo, encodeSubscriptionInfo } from '../src/assignment/subscription-info.ts'
import { Windowed } from '../src/dsl/windows.ts'
import type { TaskId } from '../src/processor/task-id.ts'
import { changeSerde } from '../src/serdes/change.ts'
import { combinedKey, Instruction, primaryKeyIn, responseSerde, subscriptionSerde } from '../src/serdes/foreign-key.ts'
import { murmur3 } from '../src/serdes/murmur3.ts'
import { toBytes } from '../src/serdes/serde-source.ts'
import { sessionWindowed, timeWindowed } from '../src/serdes/windowed.ts'
import { readLong } from '../src/state/bytes.ts'
import { timestamped } from '../src/state/key-value-store.ts'
import { decodeJoinKey, encodeJoinKey, encodeSide } from '../src/state/outer-join-store.ts'

interface Row {
  readonly kind: string
  readonly hex: string
  readonly [field: string]: unknown
}

type Long = number | bigint

const text = string()
const hexOf = (bytes: Buffer): string => bytes.toString('hex')

function hashBytes(hash: unknown): Buffer | null {
  if (hash === null || hash === undefined) return null
  const bytes = Buffer.alloc(16)
  for (const [index, half] of (hash as Long[]).entries()) bytes.writeBigInt64BE(BigInt(half), index * 8)
  return bytes
}

function windowedKey({ key, start, end, timeWindowedHex, sessionWindowedHex, windowedToString }: Row): void {
  const windowed = new Windowed(key as string, { start: start as number, end: end as number })
  const time = timeWindowed(text, windowed.window.end - windowed.window.start)
  const session = sessionWindowed(text)
  assert.equal(hexOf(toBytes(time, windowed, '')), timeWindowedHex)
  assert.equal(hexOf(toBytes(session, windowed, '')), sessionWindowedHex)
  assert.deepEqual(time.deserialize(Buffer.from(timeWindowedHex as string, 'hex'), ''), windowed)
  assert.deepEqual(session.deserialize(Buffer.from(sessionWindowedHex as string, 'hex'), ''), windowed)
  assert.equal(String(windowed), windowedToString)
}

function valueAndTimestamp({ value, timestamp, hex }: Row): void {
  const bytes = timestamped(Buffer.from(value as string), Number(timestamp))
  // A number holds times up to 2^53 ms to the digit.
  if (typeof timestamp === 'number') assert.equal(hexOf(bytes), hex)
  else assert.deepEqual([readLong(bytes, 0), hexOf(bytes.subarray(8))], [Number(timestamp), hex.slice(16)])
}

function change({ newValue, oldValue, hex }: Row): void {
  const serde = changeSerde(text)
  const expected = { newValue: newValue as string | null, oldValue: oldValue as string | null, isLatest: true }
  assert.equal(hexOf(toBytes(serde, expected, '')), hex)
  assert.deepEqual(serde.deserialize(Buffer.from(hex, 'hex'), ''), expected)
}

function subscription({ instruction, version, hash, primaryKey, primaryPartition, hex }: Row): void {
  const serde = subscriptionSerde(text, () => '')
  const expected = {
    hash: hashBytes(hash),
    instruction: Instruction[instruction as keyof typeof Instruction],
    primaryKey: primaryKey as string,
    primaryPartition: primaryPartition as number | null,
    version: version as 0 | 1
  }
  assert.equal(hexOf(toBytes(serde, expected, '')), hex)
  assert.deepEqual(serde.deserialize(Buffer.from(hex, 'hex'), ''), expected)
}

function response({ hash, foreignValue, hex }: Row): void {
  const serde = responseSerde(text)
  const expected = { hash: hashBytes(hash), foreignValue: foreignValue as string | null, primaryPartition: null }
  assert.equal(hexOf(toBytes(serde, expected, '')), hex)
  assert.deepEqual(serde.deserialize(Buffer.from(hex, 'hex'), ''), expected)
}

function joinKey({ key, left, timestamp, hex }: Row): void {
  const side = left ? 'left' : 'right'
  const bytes = encodeJoinKey(Buffer.from(key as string), timestamp as number, side)
  assert.equal(hexOf(bytes), hex)
  assert.deepEqual(decodeJoinKey(bytes), { key: Buffer.from(key as string), timestamp, side })
}

function subscriptionInfo(row: Row): void {
  const { version, processId, userEndPoint, taskOffsetSums, uniqueField, clientTags, latestSupportedVersion, hex } = row
  const id = Buffer.from((processId as string).replaceAll('-', ''), 'hex').toString('base64url')
  const info = {
    version: version as number,
    latestSupportedVersion: latestSupportedVersion as number,
    processId: id,
    userEndPoint: (userEndPoint as string | null) ?? undefined,
    taskOffsetSums: new Map(Object.entries(taskOffsetSums as object)) as Map<TaskId, number>,
    uniqueField: uniqueField as number,
    errorCode: 0,
    clientTags: new Map(Object.entries(clientTags as object))
  }
  assert.equal(hexOf(encodeSubscriptionInfo(info)), hex)
  const decoded = decodeSubscriptionInfo(Buffer.from(hex, 'hex'))
  assert.equal(hexOf(encodeSubscriptionInfo(decoded)), hex)
  assert.equal(decoded.processId, id)
}

function assignmentInfo({
  version,
  active,
  standby,
  errCode,
  nextRebalanceMs,
  standbyPartitionsByHost,
  hex
}: Row): void {
  const next = Number(nextRebalanceMs)
  const info: AssignmentInfo = {
    version: version as number,
    commonlySupportedVersion: 11,
    activeTasks: active as TaskId[],
    standbyTasks: new Map(standby === '{}' ? [] : [['1_1', [{ topic: 't', partition: 1 }]]]),
    partitionsByHost: new Map([['h1:80', [{ topic: 't', partition: 0 }]]]),
    standbyPartitionsByHost: new Map(
      standbyPartitionsByHost === '{}' ? [] : [['h2:81', [{ topic: 't', partition: 1 }]]]
    ),
    errorCode: errCode as number,
    nextRebalanceMs: next >= 2 ** 63 ? Number.POSITIVE_INFINITY : next
  }
  assert.equal(hexOf(encodeAssignmentInfo(info)), hex)
  assert.equal(hexOf(encodeAssignmentInfo(decodeAssignmentInfo(Buffer.from(hex, 'hex')))), hex)
}

const checks: Readonly<Record<string, (row: Row) => void>> = {
  windowedKey,
  change,
  subscriptionInfo,
  assignmentInfo,
  fkSubscriptionWrapper: subscription,
  fkSubscriptionResponseWrapper: response,
  timestampedKeyAndJoinSide: joinKey,
  valueAndTimestamp,
  leftOrRightValue: ({ left, value, hex }) =>
    assert.equal(hexOf(encodeSide(left ? 'left' : 'right', Buffer.from(value as string))), hex),
  fkCombinedKey({ foreignKey, primaryKey, hex }) {
    const combined = combinedKey(Buffer.from(foreignKey as string), Buffer.from(primaryKey as string))
    assert.equal(hexOf(combined), hex)
    assert.equal(String(primaryKeyIn(combined)), primaryKey)
  },
  murmur3_128: ({ inputHex, hash }) =>
    assert.deepEqual(murmur3(Buffer.from(inputHex as string, 'hex')), hashBytes(hash))
}

test('every golden serde value has the same bytes', () => {
  const goldens = openGoldens()
  const rows = [...goldens.lines<Row>('streams-serdes.ndjson')]
  assert.equal(rows.length, 233)
  for (const row of rows) checks[row.kind.split(' ')[0]](row)
})
