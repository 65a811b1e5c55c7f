import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { type Consumer, Kafka } from '@odradek/client'
import { partial } from '@odradek/testkit/partial'
import { FakePrimary } from './fake-primary.ts'

const SETTINGS = {
  'signal.enabled.channels': 'kafka',
  'signal.kafka.bootstrap.servers': '127.0.0.1:1',
  'snapshot.mode': 'no_data'
}
const SNAPSHOT = '{"type":"execute-snapshot","data":{"data-collections":["public.a"]}}'

function withTopic(t: TestContext, signals: [key: string, value: string][]) {
  const server = new FakePrimary(t).create('a', [1])
  const failures: Error[] = []
  const records = signals.map(([key, value], offset) => ({
    rawKey: Buffer.from(key),
    rawValue: Buffer.from(value),
    offset
  }))
  const consumer = t.mock.method(Kafka.prototype, 'consumer', () => {
    let unread: typeof records = []
    return partial<Consumer>({
      assign: () => (unread = [...records]),
      seek: (_: unknown, offset: number) => unread.splice(0, offset),
      poll: async () => (failures.length > 0 ? Promise.reject(failures.pop()) : unread.splice(0))
    })
  })
  return { server, failures, consumers: consumer.mock, closes: t.mock.method(Kafka.prototype, 'close').mock }
}

test("only the source's own signals are followed, each once, and an offset counts only for its topic", async (t) => {
  const { server, closes } = withTopic(t, [
    ['other', SNAPSHOT],
    ['db', ''],
    ['db', '{'],
    ['db', '{"type":1}'],
    ['db', SNAPSHOT]
  ])
  const task = await server.start(SETTINGS)
  await task.stop()
  assert.deepEqual(task.events(), ['r a1 old'])
  assert.equal(task.warnings.length, 2, 'one for each malformed signal')
  assert.equal(task.store().nextSignal, 'db-signal:5')
  assert.deepEqual(await server.run(SETTINGS), [])
  assert.deepEqual(await server.run({ ...SETTINGS, 'signal.kafka.topic': 'new' }), ['r a1 old'])
  assert.equal(closes.callCount(), 3)
})

test('a topic of signals that cannot be read does not stop the changes, and is read again later', async (t) => {
  const { server, failures } = withTopic(t, [['db', SNAPSHOT]])
  failures.push(new Error('denied'))
  const task = await server.start(SETTINGS)
  server.commit(['a', 1, 'new'])
  await task.pass()
  assert.deepEqual(task.events(), ['u a1 new'])
  assert.equal(task.warnings.length, 1)
  await task.pass(500)
  assert.deepEqual(task.events(), ['u a1 new', 'r a1 new'])
})

test('the consumer of signals gets no config providers, commits nothing, and needs its channel', async (t) => {
  const { server, consumers } = withTopic(t, [])
  await server.run({ ...SETTINGS, 'signal.enabled.channels': 'source' })
  const own = { 'config.providers': 'file', 'enable.auto.commit': 'true', 'group.id': 'g' }
  const prefixed = Object.entries(own).map(([name, value]) => [`signal.consumer.${name}`, value])
  await server.run({ ...SETTINGS, ...Object.fromEntries(prefixed) })
  assert.deepEqual(
    consumers.calls.flatMap((call) => call.arguments),
    [
      {
        'allow.auto.create.topics': true,
        'auto.offset.reset': 'earliest',
        'isolation.level': 'read_uncommitted',
        'bootstrap.servers': '127.0.0.1:1',
        'group.id': 'g',
        'enable.auto.commit': false
      }
    ]
  )
})

test('a second signal leaves the waiting snapshot of the first', async (t) => {
  const { server } = withTopic(t, [
    ['db', SNAPSHOT],
    ['db', SNAPSHOT.replace('public.a', 'public.b')]
  ])
  assert.deepEqual(await server.create('b', [2]).run(SETTINGS), ['r a1 old', 'r b2 old'])
})
