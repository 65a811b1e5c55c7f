// What a thread may commit after its records were refused, and how far a standby reads, with clients that are plain objects.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KafkaError } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import { StandbyReader } from '../src/restore/standby-reader.ts'
import { RecordCollector } from '../src/thread/record-collector.ts'

const TOO_LARGE = new KafkaError(ErrorCode.MESSAGE_TOO_LARGE)
const OFFSETS = [{ topic: 'in', partition: 0, offset: 1, metadata: '' }]

interface Options {
  readonly refusal?: KafkaError
  readonly onRecordFailure?: () => 'continue'
  readonly transactionalId?: string
  readonly generationId?: number
}

function createCollector({ refusal, onRecordFailure, transactionalId, generationId = 1 }: Options) {
  const events: string[] = []
  const nothing = async (): Promise<void> => {}
  const producer = {
    send(topic: string, _: unknown, onResult: (error: Error | null, metadata: null) => void) {
      events.push(topic)
      onResult(refusal ?? null, null)
    },
    beginTransaction() {},
    commitTransaction: async () => events.push('commit'),
    initTransactions: nothing,
    sendOffsetsToTransaction: nothing,
    flush: nothing,
    close: nothing
  }
  const consumer = { groupMetadata: () => ({ generationId }), commitSync: async () => events.push('commit') }
  const settings = { 'application.id': 'app', 'errors.dead.letter.queue.topic.name': '' }
  const options = { producer: {}, settings, onRecordFailure }
  const collector = new RecordCollector({ producer: () => producer } as never, options as never, transactionalId)
  const send = (topic: string): void => collector.send({ topic, key: null, value: null, timestamp: 1, headers: [] })
  const sendAndCommit = (topic: string): Promise<boolean> => {
    send(topic)
    return collector.commit(OFFSETS, consumer as never, new AbortController().signal)
  }
  return { collector, events, send, sendAndCommit }
}

test('the offset of a record whose result was refused is not committed', async () => {
  const { events, sendAndCommit } = createCollector({ refusal: TOO_LARGE })
  await assert.rejects(sendAndCommit('out'), { code: 'MESSAGE_TOO_LARGE' })
  assert.deepEqual(events, ['out'])
})

test('onRecordFailure may skip a refused result, but no record of a changelog, and none for missing rights', async () => {
  const commit = (topic: string, refusal: KafkaError) =>
    createCollector({ refusal, onRecordFailure: () => 'continue' }).sendAndCommit(topic)
  assert.equal(await commit('out', TOO_LARGE), true)
  await assert.rejects(commit('app-counts-changelog', TOO_LARGE), /could not be written/)
  const denied = new KafkaError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  await assert.rejects(commit('out', denied), { code: 'TOPIC_AUTHORIZATION_FAILED' })
})

test('the results of an aborted transaction are not part of the next one', async () => {
  const { collector, events, send, sendAndCommit } = createCollector({ transactionalId: 't' })
  send('aborted')
  await collector.reset()
  await sendAndCommit('out')
  assert.deepEqual(events, ['out', 'commit'])
})

test('a member without a generation commits no transaction', async () => {
  const { events, sendAndCommit } = createCollector({ transactionalId: 't', generationId: -1 })
  await assert.rejects(sendAndCommit('out'), { code: 'UNKNOWN_MEMBER_ID' })
  assert.equal(events.includes('commit'), false)
})

test('a standby reads a source topic only up to the committed offset', async () => {
  const restored: number[] = []
  const advanced = Promise.withResolvers<number>()
  const records = [0, 1, 2, 3].map((offset) => ({ rawKey: Buffer.from('k'), timestamp: offset, offset }))
  let polls = 0
  const consumer = {
    beginningOffsets: async () => new Map(),
    position: async () => records.length,
    // The second poll ends the reader.
    poll: async () => (polls++ === 0 ? { records: () => records } : Promise.reject(new Error('no more polls'))),
    ...Object.fromEntries(['assign', 'seek', 'pause', 'resume', 'close'].map((name) => [name, () => {}]))
  }
  const host = {
    world: { clock: { monotonicMs: () => 0 } },
    kafka: { consumer: () => consumer },
    admin: { listOffsets: async () => new Map([['in-0', { offset: records.length }]]) },
    options: { consumers: {} }
  }
  const reader = new StandbyReader(host as never, {
    committed: async () => new Map([['in-0', { offset: 2 }]]),
    onFailure: advanced.reject
  })
  const store = { restore: ({ timestamp }: { timestamp: number }) => void restored.push(timestamp) }
  const changelog = {
    topic: 'in',
    partition: 0,
    isSource: true,
    position: 0,
    upTo: 0,
    store,
    advance: advanced.resolve
  }
  await reader.add('0_0', { changelogs: [changelog as never], commit() {} })
  reader.start()
  assert.deepEqual([await advanced.promise, restored], [2, [0, 1]])
  await reader.close()
})
