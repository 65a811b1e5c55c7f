// Delays under the clock of a test, which only the broker has.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, startKafka } from 'odradek'

const DAY = 24 * 60 * 60_000

test("a handler adds tomorrow's reminder, day after day", async () => {
  await using broker = await startKafka()
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const reminders = kafka.queue<number>('reminders')

  let handled = Promise.withResolvers<number>()
  await reminders.add(1, { delayMs: DAY })
  void reminders.work(async ({ value }) => {
    await reminders.add(value + 1, { delayMs: DAY })
    handled.resolve(value)
  })

  for (const day of [1, 2]) {
    await broker.clock.advance(DAY)
    assert.equal(await handled.promise, day)
    handled = Promise.withResolvers()

    const delayed = await reminders.listDelayed()
    const hours = delayed.map(({ deliverAt }) => Math.round((deliverAt - broker.clock.now()) / 3_600_000))
    assert.deepEqual(hours, [24])
  }
})
