import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Job } from '@odradek/queue'
import { readMessageId, toLineageHeaders } from '@odradek/queue/internal'
import { type ConsumerRecord, legacyRecord } from '../../../src/consumer/record.ts'
import { createReplayCopy } from '../../../src/consumer/run/retry-topics.ts'
import { identify, identityHeaders, linkJob, MESSAGE_ID_HEADER, trackJobs } from '../../../src/failures/identity.ts'

interface Fields {
  readonly topic?: string
  readonly offset?: number
  readonly timestamp?: number
  readonly value?: string
  readonly headers?: readonly { readonly key: string; readonly value: Buffer | string | null }[]
}

function record({ topic = 'orders', offset = 5, timestamp = 100, value = 'a', headers = [] }: Fields): ConsumerRecord {
  const source = { topic, partition: 0 } as never
  const own = headers.map((header) => ({ key: header.key, value: Buffer.from(header.value ?? '') }))
  return legacyRecord(source, { key: null, value: Buffer.from(value), offset, timestamp, headers: own } as never)
}

function job(fields: Fields): Job<unknown> {
  const created = { queue: 'mail', headers: [] } as unknown as Job<unknown>
  trackJobs()
  linkJob(created, record(fields), readMessageId)
  return created
}

function parts(message: ConsumerRecord | Job<unknown>) {
  const identity = identify(message)
  assert.ok(identity)
  return identity.parts
}

const withId = [{ key: MESSAGE_ID_HEADER, value: 'one' }]
const origin = { topic: 'orders', partition: '0', offset: '5', timestamp: '100', groupId: 'g' }
const replay = createReplayCopy({ key: null, value: null, headers: [] }, origin)

test('the copies of a message have its identity', () => {
  const first = record({})
  const elsewhere = { offset: 9, timestamp: 900 }
  assert.deepEqual(identityHeaders(first), [], 'a run without an inbox adds no header')
  assert.deepEqual(parts(record({ ...elsewhere, topic: replay.topic, headers: replay.headers })), parts(first))
  assert.deepEqual(parts(record({ ...elsewhere, headers: identityHeaders(first) })), parts(first))
  assert.deepEqual(parts(record({ ...elsewhere, headers: withId })), parts(record({ headers: withId })))

  const lineage = toLineageHeaders({ id: '0-5-100', addedMs: 100, manualRetries: 1 }, 900)
  assert.deepEqual(parts(job({ ...elsewhere, headers: lineage })), parts(job({})))
})

test('different messages have different identities, even with forwarded headers or in a recreated topic', () => {
  const occurrence = (ms: number) => toLineageHeaders({ id: `s1-${ms}`, addedMs: ms, manualRetries: 0 }, ms)
  const all = [
    record({}),
    record({ offset: 6 }),
    record({ timestamp: 101 }),
    record({ offset: 7, headers: replay.headers }),
    record({ headers: withId }),
    record({ headers: withId, value: 'b' }),
    record({ headers: withId, topic: 'other' }),
    ...[1, 2].map((timestamp) => job({ timestamp, headers: [...withId, ...occurrence(timestamp)] }))
  ]
  assert.equal(new Set(all.map((message) => parts(message).join(' '))).size, all.length)
  assert.deepEqual(identify(record({ headers: withId }))?.message.headers, [])
})
