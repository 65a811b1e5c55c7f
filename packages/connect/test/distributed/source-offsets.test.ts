// The topics with source offsets, in a cluster that is a plain object.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { ensureTopic } from '../../src/distributed/internal-topics.ts'
import { OffsetTopics } from '../../src/distributed/source-offsets.ts'
import { TopicLog } from '../../src/distributed/topic-log.ts'
import { FakeHost } from '../worker/fakes.ts'

const WORKER = { 'offset.storage.topic': 'shared' }
const PARTITION = { id: 1 }

function createAdmin(policy: string, existing: readonly string[] = ['shared', 'own']) {
  const created: object[] = []
  return {
    created,
    listTopics: async () => new Set(existing),
    describeConfigs: async () => new Map([['', { entries: new Map([['cleanup.policy', { value: policy }]]) }]]),
    createTopics(topics: object[]) {
      created.push(...topics)
      return { outcomes: async () => ({ errors: new Map() }) }
    },
    close: async () => {}
  }
}

async function start(t: TestContext) {
  const logs: Record<string, object[]> = { shared: [], own: [], second: [] }
  const isolationLevels: string[] = []
  /** The last stable offset, while a transaction is open. */
  const stable = { offset: Infinity }
  const close = async (): Promise<void> => {}
  const consumer = (settings: Record<string, string>) => {
    isolationLevels.push(settings['isolation.level'])
    let log: object[] = []
    let position = 0
    return {
      partitionsFor: async () => [{ partition: 0 }],
      assign: ([{ topic }]: { topic: string }[]) => (log = logs[topic]),
      seekToBeginning() {},
      position: async () => position,
      poll: () =>
        setImmediate().then(() =>
          log.slice(position, stable.offset).map((record) => ({ ...record, partition: 0, offset: position++ }))
        ),
      close
    }
  }
  const send = async (topic: string, { key, value }: { key: string; value: Buffer | null }) =>
    logs[topic].push({ rawKey: Buffer.from(key), rawValue: value })
  const listOffsets = async ([{ topic }]: { topic: string }[], { isolationLevel }: { isolationLevel: string }) => [
    {
      partition: 0,
      offset: Math.min(logs[topic].length, isolationLevel === 'read_committed' ? stable.offset : Infinity)
    }
  ]
  const kafka = {
    consumer,
    producer: () => ({ send, close }),
    admin: () => ({ ...createAdmin('compact'), listOffsets })
  }
  const { world } = new FakeHost()
  const topics = new OffsetTopics({
    world,
    kafka: kafka as never,
    worker: WORKER,
    clientId: 'c',
    isReadCommitted: true
  })
  t.after(() => topics.stop())
  await topics.start()
  return {
    topics,
    shared: topics.shared,
    own: topics.of({ 'offsets.storage.topic': 'own' }),
    isolationLevels,
    stable,
    logs
  }
}

test("a connector's own topic overrides that of the workers, and both are read without aborted offsets", async (t) => {
  const { shared, own, isolationLevels } = await start(t)
  await own.put('c', [{ partition: PARTITION, offset: { at: 2 } }])
  await shared.put('c', [{ partition: PARTITION, offset: { at: 1 } }])
  await own.refresh()
  assert.deepEqual(own.get('c', PARTITION), { at: 2 })
  assert.deepEqual(isolationLevels, ['read_committed', 'read_committed'])
})

test('a deleted offset does not come back from the topic of the workers', async (t) => {
  const { own } = await start(t)
  for (const offset of [{ at: 2 }, null]) await own.put('c', [{ partition: PARTITION, offset }])
  await own.refresh()
  assert.equal(own.get('c', PARTITION), undefined)
})

test('the topic is created compacted and with its replicas, and one with a retention is refused', async () => {
  const admin = createAdmin('compact', [])
  await ensureTopic(admin as never, { ...WORKER, 'offset.storage.replication.factor': '2' }, 'offset')
  assert.deepEqual(admin.created, [
    { name: 'shared', numPartitions: 25, replicationFactor: 2, configs: { 'cleanup.policy': 'compact' } }
  ])
  for (const policy of ['delete', 'compact,delete'])
    await assert.rejects(ensureTopic(createAdmin(policy) as never, WORKER, 'offset'), /set cleanup.policy=compact/)
})

test("a committed offset behind another task's open transaction is awaited", async (t) => {
  const { shared, stable } = await start(t)
  stable.offset = 0
  await shared.put('c', [{ partition: PARTITION, offset: { at: 1 } }])
  const found = shared.refresh().then(() => shared.get('c', PARTITION))
  for (let turn = 0; turn < 5; turn++) await setImmediate()
  stable.offset = Infinity
  assert.deepEqual(await found, { at: 1 })
})

test('without automatic creation a missing internal topic is an error, and an existing one is used', async () => {
  const worker = { ...WORKER, 'internal.topics.automatic.creation.enable': 'false' }
  const admin = createAdmin('compact', [])
  await assert.rejects(ensureTopic(admin as never, worker, 'offset'), /shared does not exist/)
  assert.deepEqual(admin.created, [])
  await ensureTopic(createAdmin('compact') as never, worker, 'offset')
})

test('an own topic that cannot be read leaves no clients, and is opened again', async (t) => {
  const { own } = await start(t)
  t.mock.method(TopicLog.prototype, 'start', async () => assert.fail('away'), { times: 1 })
  const stop = t.mock.method(TopicLog.prototype, 'stop')
  await assert.rejects(own.refresh(), /away/)
  await own.refresh()
  assert.equal(stop.mock.callCount(), 1)
})

test("a failure of the workers' topic stops a deletion but no write, and its foreign records hide no offset", async (t) => {
  const { own, shared, logs } = await start(t)
  for (const key of ['', '{', '7', '["c"]']) logs.shared.push({ rawKey: Buffer.from(key), rawValue: Buffer.from('{}') })
  t.mock.method(shared, 'put', async () => assert.fail('away'))
  const entries = [{ partition: PARTITION, offset: { at: 1 } }]
  await own.put('c', entries)
  await assert.rejects(own.put('c', [{ partition: PARTITION, offset: null }]), /away/)
  await own.refresh()
  assert.deepEqual(own.offsetEntries('c'), entries)
})

test('a topic that cannot be created is an error, unless another worker was first', async () => {
  const create = (code: string, worker = {}) => {
    const outcomes = async () => ({ errors: new Map([['shared', { code, message: code }]]) })
    return ensureTopic(
      { ...createAdmin('', []), createTopics: () => ({ outcomes }) } as never,
      { ...WORKER, ...worker },
      'offset'
    )
  }
  await create('TOPIC_ALREADY_EXISTS')
  await assert.rejects(create('POLICY_VIOLATION'), /cannot be created: POLICY_VIOLATION/)
  for (const count of ['0', '-2', 'x'])
    await assert.rejects(create('', { 'offset.storage.partitions': count }), /Invalid value/)
})

test('each own topic has its own offsets, which a listing prefers to those of the workers', async (t) => {
  const { topics, shared, own, logs } = await start(t)
  const stores = [own, topics.of({ 'offsets.storage.topic': 'second' }), shared]
  const entries = (at: number) => [{ partition: PARTITION, offset: { at } }]
  for (const [at, store] of stores.entries()) await store.put('c', entries(at))
  await own.put('other', entries(9))
  for (const store of stores) await store.refresh()
  assert.deepEqual([stores.map((store) => store.offsetEntries('c')), logs.second.length], [[0, 1, 2].map(entries), 1])
})
