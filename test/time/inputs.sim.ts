// Every time and duration of the public API means the same as a Temporal value and as a number, and refuses a value
// without a fixed meaning.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type DurationInput, simulateKafka, type TimeInput } from 'odradek'
import { BROKER_DURATIONS, CLIENT_DURATIONS, CLIENT_TIMES, type Context } from './client-inputs.ts'
import { HTTP_DURATIONS, HTTP_TIMES } from './http-inputs.ts'
import { DURATION_MS, type Inputs, STREAMS_DURATIONS, STREAMS_TIMES, TIME_MS } from './streams-inputs.ts'

interface Forms<Value> {
  readonly ms: Value
  readonly same: readonly Value[]
  readonly wrong: unknown
  /** Something must precede it, which is the option's name. */
  readonly refusal: RegExp
}

const instant = Temporal.Instant.fromEpochMilliseconds(TIME_MS)
const DURATIONS: Forms<DurationInput> = {
  ms: DURATION_MS,
  same: [Temporal.Duration.from({ minutes: 1 })],
  wrong: Temporal.Duration.from({ months: 1 }),
  refusal: /[\w)] cannot be P1M, because months and years vary in length/
}
const TIMES: Forms<TimeInput> = {
  ms: TIME_MS,
  same: [instant, instant.toZonedDateTimeISO('Asia/Tokyo'), new Date(TIME_MS)],
  wrong: Temporal.PlainDate.from('2026-01-02'),
  refusal: /\w must be ms since 1970, .* not a Temporal.PlainDate, which has no time zone/
}

async function check<Value, C>(inputs: Inputs<Value, C>, forms: Forms<Value>, createContext: () => C): Promise<void> {
  const failures: string[] = []
  for (const [name, pass] of Object.entries(inputs)) {
    try {
      const expected = await pass(forms.ms, createContext())
      for (const value of forms.same) assert.deepEqual(await pass(value, createContext()), expected)
      await assert.rejects(async () => pass(forms.wrong as Value, createContext()), forms.refusal)
    } catch (error) {
      failures.push(`${name}: ${error}`)
    }
  }
  assert.deepEqual(failures, [])
}

test('the durations of Streams', () => check(STREAMS_DURATIONS, DURATIONS, () => {}))
test('the times of Streams', () => check(STREAMS_TIMES, TIMES, () => {}))
test('the durations of the HTTP client', () => check(HTTP_DURATIONS, DURATIONS, () => {}))
test('the times of the HTTP client', () => check(HTTP_TIMES, TIMES, () => {}))
test('the durations of embedded brokers', () => check(BROKER_DURATIONS, DURATIONS, () => {}))

test('the times and durations of the client, queues and scenarios', async () => {
  const config = { 'log.message.timestamp.after.max.ms': Temporal.Duration.from({ weeks: 1 }) }
  const maxVirtualMs = Temporal.Duration.from({ hours: 2 })
  await simulateKafka({ brokers: 1, topics: ['events', 'other', 'empty'], config, maxVirtualMs }, async (cluster) => {
    const kafka = cluster.kafka({ logger: {} })
    await kafka.producer().send('events', { value: 'a', timestamp: TIME_MS })

    let count = 0
    const createContext = (): Context => ({ cluster, kafka, name: `name-${count++}` })
    await check(CLIENT_DURATIONS, DURATIONS, createContext)
    await check(CLIENT_TIMES, TIMES, createContext)
  })
})

test('Temporal.Now shows the virtual time during a scenario', async () => {
  const { instant: realInstant } = Temporal.Now
  await simulateKafka({ brokers: 1 }, async ({ skip, now }) => {
    await skip(Temporal.Duration.from({ days: 10 }))
    const there = Temporal.Instant.fromEpochMilliseconds(Math.floor(now())).toZonedDateTimeISO('Asia/Tokyo')
    const { Now } = Temporal
    assert.deepEqual(
      [Now.instant(), Now.zonedDateTimeISO('Asia/Tokyo'), Now.plainDateTimeISO('Asia/Tokyo')].map(String),
      [there.toInstant(), there, there.toPlainDateTime()].map(String)
    )
    assert.deepEqual(
      [Now.plainDateISO('Asia/Tokyo'), Now.plainTimeISO('Asia/Tokyo')].map(String),
      [there.toPlainDate(), there.toPlainTime()].map(String)
    )
  })
  assert.equal(Temporal.Now.instant, realInstant)
})
