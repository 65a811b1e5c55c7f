import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import type { SourceConnector } from '../../src/connector.ts'
import type { Settings } from '../../src/settings.ts'
import { type ExactlyOnce, ExactlyOnceTask } from '../../src/worker/exactly-once-task.ts'
import { FakeHost } from './fakes.ts'

const oneRecord: SourceConnector['read'] = async function* ({ signal }) {
  yield { topic: 'out', value: 1, partition: { id: 1 }, offset: { at: 1 } }
  if (!signal.aborted) await once(signal, 'abort')
}

async function start(read: SourceConnector['read'], settings: Settings = {}, more: Partial<ExactlyOnce> = {}) {
  const fake = new FakeHost()
  const events: string[] = []
  const note = (event: string) => async () => void events.push(event)
  const producer = {
    initTransactions: note('init'),
    beginTransaction: note('begin'),
    commitTransaction: note('commit'),
    abortTransaction: note('abort'),
    send: (topic: string) => note(topic)(),
    close: async () => {}
  }
  const host = { ...(await fake.host()), kafka: { producer: () => producer } as never }
  const duties = {
    transactionalId: 't',
    offsetsTopic: 'offsets',
    offsets: fake.offsets,
    fence: note('fence'),
    verify: note('verify'),
    copy() {},
    ...more
  }
  const connector = { type: 'source', name: 'source', version: '1', read } as const
  const task = new ExactlyOnceTask(host, { connector: 'c', task: 0 }, connector, settings, duties)
  return { fake, task, events }
}

test('a task fences the earlier ones and checks that it is current, then commits records with their offsets', async () => {
  const { fake, task, events } = await start(oneRecord)
  await fake.until(() => events.includes('commit'))
  await fake.outcome(task.stop())
  assert.deepEqual(events, ['fence', 'init', 'verify', 'begin', 'out', 'offsets', 'commit'])
})

test('neither a pause nor a stop commits a transaction whose end the connector decides', async () => {
  const { fake, task, events } = await start(oneRecord, { 'transaction.boundary': 'connector' })
  await fake.until(() => events.includes('out'))
  task.pause(true)
  await fake.pass(1000)
  await fake.outcome(task.stop())
  assert.deepEqual(events.slice(3), ['begin', 'out', 'abort'])
})

test('a task continues at the offset that its predecessor has committed last', async () => {
  const commits = [{ at: 1 }, { at: 2 }]
  const offsets = { refresh: async () => void commits.shift(), get: () => commits[0], put: async () => {} }
  let stored: unknown
  const read: SourceConnector['read'] = async function* ({ offsetOf }) {
    stored = await offsetOf({ id: 1 })
    yield []
  }
  const { fake, task } = await start(read, {}, { offsets })
  await fake.outcome(task.ended)
  assert.deepEqual(stored, { at: 2 })
})
