import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { hasExactFailures } from '../src/config.ts'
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
  test(`a hung handler ${isExact ? 'loses' : 'keeps'} its heartbeats and partitions with exactFailures=${isExact}`, async (t) => {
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
      isExact ? [1, 1, 1] : [11, 0, 1]
    )
    await finish()
    await advance(1000)
    assert.equal(calls('subscribe').length, isExact ? 2 : 1)
  })

  test(`disconnect ${isExact ? 'awaits' : 'abandons'} a slow handler with exactFailures=${isExact}`, async (t) => {
    setVariable(t, String(isExact))
    const { consumer, deliver, finish, advance, commits } = await running(t)
    await deliver({ 0: [0, 1] })
    const closed = watch(consumer.disconnect())
    await advance(15_000)
    assert.equal(closed.state, isExact ? 'pending' : 'done')
    await finish()
    assert.equal(closed.state, 'done')
    assert.deepEqual(commits, isExact ? ['0@1'] : [])
  })
}
