// Every program of the goldens does with its records what it does in Java: the same bytes on the same topics, internal
// ones too, and in the stores.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { string } from '@odradek/client'
import { openGoldens } from '@odradek/testkit'
import { TopologyTestDriver } from '../src/testing/topology-test-driver.ts'
import { buildOutline, type Outline } from './outline.ts'
import { dumpStore } from './state/store-text.ts'

interface Output {
  readonly topic: string
  readonly keyHex: string | null
  readonly valueHex: string | null
  readonly timestamp?: number | null
  readonly headers?: readonly [string, string | null][]
}

interface TraceStep {
  readonly advanceWallClockMs?: number
  readonly topic: string
  readonly key: string | null
  readonly value: string | null
  readonly timestamp: number
  readonly headers?: string
  readonly output: readonly Output[]
}

interface Trace {
  readonly name: string
  readonly variant: number
  readonly outline: Outline
  readonly steps: readonly TraceStep[]
  readonly storesAtEnd: Readonly<Record<string, unknown>>
}

/** The steps at which Java reports a record as unmatched within its grace. The comparison ends there. */
const earlyUnmatchedSteps = new Map([
  ['stream-stream-leftJoin 0', 26],
  ['stream-stream-leftJoin 1', 25],
  ['stream-stream-leftJoin-asymmetric-named 0', 12],
  ['stream-stream-outerJoin 0', 8],
  ['stream-stream-outerJoin 1', 25],
  ['stream-stream-outerJoin-asymmetric-named 0', 54]
])

/** The steps at which Java's `suppress` releases a window that still accepts records. The comparison ends there too. */
const earlyFinalSteps = new Map([
  ['suppress-window-close-session 0', 17],
  ['suppress-window-close-session 1', 19],
  ['suppress-window-close-sliding 0', 39]
])

const toHex = (bytes: Buffer | null): string | null => bytes?.toString('hex') ?? null

function headersOf(text: string | undefined): { key: string; value: Buffer }[] {
  if (text === undefined) return []
  const [key, value] = text.split('=')
  return [{ key, value: Buffer.from(value, 'hex') }]
}

function outputOf(driver: TopologyTestDriver): Output[] {
  return [...driver.producedTopicNames()].sort().flatMap((topic) =>
    driver
      .createOutputTopic(topic)
      .readRecordsToList()
      .map(({ key, value, timestamp, headers }) => ({
        topic,
        keyHex: toHex(key),
        valueHex: toHex(value),
        ...(timestamp === undefined ? {} : { timestamp }),
        ...(headers.length === 0
          ? {}
          : { headers: headers.map((header): [string, string | null] => [header.key, toHex(header.value)]) })
      }))
  )
}

/**
 * Returns the keys of the final results that Java loses, because a gap in time expires their windows before it forwards
 * them.
 */
function replay({ name, variant, outline, steps, storesAtEnd }: Trace): (string | null)[] {
  const keysOfJava = new Set(steps.flatMap(({ output }) => output.map(({ keyHex }) => keyHex)))
  const isLostInJava = ({ topic, keyHex }: Output): boolean =>
    name.startsWith('emit-on-close') && topic === 'out' && !keysOfJava.has(keyHex)
  const lost: (string | null)[] = []
  const driver = new TopologyTestDriver(buildOutline(outline), {
    applicationId: 'golden',
    key: string(),
    value: string(),
    startMs: 1_000_000,
    statestoreCacheMaxBytes: 0
  })
  for (const [index, step] of steps.entries()) {
    if (step.advanceWallClockMs !== undefined) driver.advanceWallClockTime(step.advanceWallClockMs)
    else {
      const input = driver.createInputTopic<string, string>(step.topic)
      input.pipeInput(step.key, step.value, { timestamp: step.timestamp, headers: headersOf(step.headers) })
    }
    const expected = step.output.map(({ topic, keyHex, valueHex, timestamp, headers }) => ({
      topic,
      keyHex,
      valueHex,
      ...(timestamp === undefined || timestamp === null ? {} : { timestamp }),
      ...(headers === undefined ? {} : { headers })
    }))
    const all = outputOf(driver)
    if (earlyUnmatchedSteps.get(`${name} ${variant}`) === index) {
      const topics = (outputs: readonly Output[]) =>
        outputs.map(({ topic }) => topic).filter((topic) => /^out$|shared/i.test(topic))
      assert.deepEqual(topics(expected), ['out'])
      assert.match(topics(all).join(), /^[^,]*shared[^,]*$/i, 'the record waits for a match')
      driver.close()
      return lost
    }
    if (earlyFinalSteps.get(`${name} ${variant}`) === index) {
      const results = (outputs: readonly Output[]) => outputs.filter(({ topic }) => topic === 'out')
      assert.deepEqual(results(all), results(expected).slice(0, -1))
      driver.close()
      return lost
    }
    const output = all.filter((each) => !isLostInJava(each))
    lost.push(...all.filter(isLostInJava).map(({ keyHex }) => keyHex))
    // The message costs more than the comparison.
    if (!isDeepStrictEqual(output, expected))
      assert.deepEqual(output, expected, `step ${index}: ${JSON.stringify({ ...step, output: undefined })}`)
  }
  const stores = Object.fromEntries(Object.entries(storesAtEnd).filter(([, content]) => content !== 'not dumped'))
  assert.deepEqual(
    Object.fromEntries(Object.keys(stores).map((name) => [name, dumpStore(driver, name)])),
    stores,
    'stores at the end'
  )
  driver.close()
  assert.equal(new Set(lost).size, lost.length, 'a window has one final result')
  return lost
}

test('every golden trace gives the same records and stores as Java', () => {
  const goldens = openGoldens()
  const traces = [...goldens.lines<Trace>('streams-traces.ndjson.gz')]
  assert.equal(traces.length, 224)
  const wrong: string[] = []
  let lostCount = 0
  for (const trace of traces) {
    try {
      lostCount += replay(trace).length
    } catch (error) {
      wrong.push(`${trace.name} ${trace.variant} (${trace.outline.optimization}): ${(error as Error).stack}`)
    }
  }
  const names = wrong.map((text) => text.slice(0, text.indexOf(':'))).join('; ')
  const most = Number(process.env.STREAMS_SHOW ?? 3)
  assert.equal(wrong.length, 0, `${wrong.length} differ: ${names}\n${wrong.slice(0, most).join('\n')}`)
  assert.equal(lostCount, 246)
})
