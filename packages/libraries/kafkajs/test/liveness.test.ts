import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { hasExactFailures } from '../src/config.ts'
import { blocksAllFetchers, type Layout, Liveness } from '../src/liveness.ts'
import { PartitionWork } from '../src/partition-work.ts'
import { watch } from './native-clients.ts'
import { running } from './native-consumer.ts'

function setVariable(t: TestContext, value: string): void {
  process.env.ODRADEK_KAFKAJS_EXACT_FAILURES = value
  t.after(() => delete process.env.ODRADEK_KAFKAJS_EXACT_FAILURES)
}

test('the option overrides the variable, and a misspelled value is rejected', (t) => {
  setVariable(t, 'TRUE\r')
  assert.equal(hasExactFailures({ brokers: [] }), true)
  assert.equal(hasExactFailures({ brokers: [], exactFailures: false }), false)
  setVariable(t, 'ture')
  assert.throws(() => hasExactFailures({ brokers: [] }), { name: 'KafkaJSNonRetriableError' })
})

for (const isExact of [true, false]) {
  test(`a hung handler stops HEARTBEAT events, and ${isExact ? 'loses' : 'keeps'} its partitions with exactFailures=${isExact}`, async (t) => {
    setVariable(t, String(isExact))
    t.mock.method(performance, 'now', () => Date.now())
    const { consumer, native, deliver, finish, advance, calls } = await running(t)
    let heartbeats = 0
    native.metrics = () => [{ name: 'heartbeat-total', value: Date.now() }]
    consumer.on(consumer.events.HEARTBEAT, () => heartbeats++)
    await deliver({ 0: [0] })
    for (let beat = 0; beat < 11; beat++) {
      assert.equal(calls('unsubscribe').length, 0)
      await advance(3000)
      await deliver({})
    }
    assert.deepEqual(
      [heartbeats, calls('unsubscribe').length, calls('subscribe').length],
      isExact ? [1, 1, 1] : [1, 0, 1]
    )
    await finish()
    await advance(1000)
    assert.equal(calls('subscribe').length, isExact ? 2 : 1)
  })

  test(`disconnect awaits a slow handler with exactFailures=${isExact}`, async (t) => {
    setVariable(t, String(isExact))
    const { consumer, deliver, finish, advance, commits } = await running(t)
    await deliver({ 0: [0, 1] })
    const closed = watch(consumer.disconnect())
    await advance(15_000)
    assert.equal(closed.state, 'pending')
    await finish()
    assert.equal(closed.state, 'done')
    assert.deepEqual(commits, ['0@1'])
  })
}

const partitions = (count: number) => Array.from({ length: count }, (_, partition) => new PartitionWork('a', partition))
const layout = (brokerIds: number[], leaders: number[], concurrency: number, paused: number[] = []): Layout => ({
  brokerIds,
  concurrency,
  findLeader: ({ partition }) => leaders[partition],
  isPaused: ({ partition }) => paused.includes(partition)
})

test('silent handlers stop the heartbeats only if they block the fetcher of every broker', () => {
  const rows: [name: string, layout: Layout, silentCount: number, isBlocked: boolean][] = [
    ['one broker', layout([1], [1, 1, 1], 3), 1, true],
    ['no free worker', layout([1, 2, 3], [1, 2, 3], 1), 1, true],
    ['a free worker', layout([1, 2, 3], [1, 2, 3], 3), 2, false],
    ['a silent handler on each broker', layout([1, 2, 3], [1, 2, 3], 4), 3, true],
    ['a broker without partitions', layout([1, 2, 3], [1, 2, 2], 1), 1, false],
    ['a broker with only paused partitions', layout([1, 2, 3], [1, 2, 3], 1, [2]), 1, false]
  ]
  const works = partitions(3)
  for (const [name, given, silentCount, isBlocked] of rows)
    assert.equal(blocksAllFetchers(works.slice(0, silentCount), works, given), isBlocked, name)

  works[0].isLeaving = true
  assert.equal(blocksAllFetchers([works[0]], works, layout([1, 2, 3], [1, 2, 3], 3)), true, 'a rebalance')
})

test('on the broker of a silent handler, only messages that it may have been fetched with keep the session alive', () => {
  const [hung, busy] = partitions(2)
  const liveness = new Liveness()
  hung.handling = '0'
  const silences = [0, 1, 2, 3, 4, 5].map((second) => {
    Object.assign(busy, { progress: second, next: second, highWatermark: second + 3 })
    return liveness.findSilence([hung, busy], layout([1], [1, 1], 2), second * 1000)?.silentMs
  })
  assert.deepEqual(silences, [undefined, undefined, undefined, undefined, 1000, 2000])
})

test('a handler that returns restarts the session of one that is still silent', () => {
  const works = partitions(2).map((work) =>
    Object.assign(work, { handling: '0' as string | undefined, highWatermark: 1 })
  )
  const liveness = new Liveness()
  const silentMs = (nowMs: number) => liveness.findSilence(works, layout([1], [1, 1], 2), nowMs)?.silentMs
  assert.deepEqual([silentMs(0), silentMs(1000)], [undefined, 1000])
  works[1].handling = undefined
  assert.deepEqual([silentMs(2000), silentMs(3000)], [undefined, 1000])
})
