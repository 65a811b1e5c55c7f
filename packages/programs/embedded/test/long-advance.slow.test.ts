// Days that pass on the clock of an embedded broker, while its clients run in real time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { TestClock } from '@odradek/world/node'
import { startKafka } from '../src/start-kafka.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

test('in a day a heartbeat fires seldom and still keeps its session, and other timers fire at their time', async () => {
  const clock = new TestClock()
  let beats = 0
  let expiries = 0
  let session = clock.schedule(9_000, () => expiries++)
  let heartbeat = clock.schedule(2_000, function beat() {
    beats++
    session.cancel()
    session = clock.schedule(9_000, () => expiries++)
    heartbeat = clock.schedule(2_000, beat)
  })

  const alarmMs = clock.now() + 7.5 * HOUR_MS
  let lateMs = Number.NaN
  clock.schedule(7.5 * HOUR_MS, () => {
    lateMs = clock.now() - alarmMs
  })

  await clock.advance(DAY_MS)
  session.cancel()
  heartbeat.cancel()

  assert.ok(beats < 100, `${beats} heartbeats`)
  assert.equal(expiries, 0)
  assert.ok(Math.abs(lateMs) < 60_000, `${lateMs} ms late`)
})

test("tomorrow's job reaches a running worker in its first delivery, and retention runs on the way", async () => {
  const topics = [
    { name: 'reminders', config: { 'odradek.deliver.at.enable': true } },
    { name: 'brief', config: { 'retention.ms': 20 * HOUR_MS } }
  ]
  await using broker = await startKafka({ topics })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const [admin, producer] = [kafka.admin(), kafka.producer()]
  const deliveries: string[] = []
  void kafka.shareConsumer({ groupId: 'mailers' }).run('reminders', ({ value, deliveryCount }) => {
    deliveries.push(`${value} #${deliveryCount}`)
  })

  await producer.send('brief', { value: 'old' })
  await producer.send('reminders', { value: 'tomorrow', headers: { deliverAt: String(Date.now() + DAY_MS) } })
  await producer.send('reminders', { value: 'today' })
  await eventually(() => assert.deepEqual(deliveries, ['today #1']))
  await eventually(async () =>
    assert.equal((await admin.describeBacklog('reminders', { groupId: 'mailers' })).acquired, 0)
  )

  await broker.clock.advance(23 * HOUR_MS)
  assert.equal((await admin.describeBacklog('reminders')).delayed, 1)
  assert.equal((await admin.describeBacklog('brief')).partitions[0].logStartOffset, 1)

  await broker.clock.advance(5 * HOUR_MS)
  await eventually(() => assert.deepEqual(deliveries, ['today #1', 'tomorrow #1']))
  const [latest] = (await admin.listOffsets([{ topic: 'reminders', partition: 0, spec: 'latest' }])).values()
  assert.equal(latest.leaderEpoch, 0, 'the broker was never fenced')
})

test('a retry is stored once if the broker restarts after its clock was advanced', async () => {
  await using broker = await startKafka({ topics: ['orders'] })
  await broker.clock.advance(2 * DAY_MS)
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  const producer = kafka.producer()
  await producer.send('orders', { value: 'first' })

  const lost = broker.inject('Produce', { close: 'after' })
  const sent = producer.send('orders', { value: 'second' })
  await eventually(() => assert.ok(lost.count > 0))
  await broker.stop()
  await broker.start()
  assert.equal((await sent).offset, 1)
})
