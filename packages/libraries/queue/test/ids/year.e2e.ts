// The clock changes of a year on the test clock. year.sim.ts covers the other days.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Kafka, startKafka } from 'odradek'
import { type Calendar, runYear } from './year.ts'

test('a daily schedule follows the test clock through clock changes and downtime', async () => {
  await using broker = await startKafka()
  const calendar: Calendar = {
    connect: () => new Kafka({ brokers: broker.bootstrapServers }),
    now: () => broker.clock.now(),
    advance: (ms) => broker.clock.advance(ms),
    async advanceStopped(ms) {
      await broker.stop()
      await broker.clock.advance(ms)
      await broker.start()
    },
    pause: () => setTimeout(20)
  }
  assert.ok((await runYear(calendar, { skipsQuietDays: true })) > 40)
})
