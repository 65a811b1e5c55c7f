// A new time or duration in the public API fails here until it accepts Temporal and inputs.sim.ts tests it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { adminConfigDefinitions, consumerConfigDefinitions, producerConfigDefinitions } from '@odradek/config'
import { camelCase, resolveOptions } from '../../packages/libraries/client/src/options.ts'
import { BROKER_DURATIONS, CLIENT_DURATIONS, CLIENT_TIMES } from './client-inputs.ts'
import { HTTP_DURATIONS, HTTP_TIMES } from './http-inputs.ts'
import { listTimeInputs } from './list-inputs.ts'
import { STREAMS_DURATIONS, STREAMS_TIMES } from './streams-inputs.ts'

/** What the list finds, but what takes only numbers. */
const EXCEPTIONS: Readonly<Record<string, RegExp>> = {
  offsets: /^(Consumer\.seek\(to\)|(RecordRange|SkippedOffsets)\.(from|to))$/,
  'results that can be passed back':
    /^(ChangelogRecord|Failure|FixedKeyRecord|FixedWindows|RawRecord|RecordContext|RecordMetadata|RetryTopics|StoreDescription|Stored|ValueAndTimestamp|Window)\./,
  'functions that Odradek calls':
    /\.(windowsFor|punctuate|timestampExtractor|logAgain|logChange|log|fromLog|restoreEntry|restore|fill|fetchRetained|isExpired|isRemoved)\(|^TestClock\.schedule|\(callback\)/,
  'internal types':
    /^(ChangeCache|ConsumerEngine|InputSettings|LogRange|OuterJoinStore|Query|StreamsApplication|Unmatched)\.|^NodeTraits\.\w+Ms$|^new ConsumerRecord/,
  'internal members': /^ConsumerAssignor\.reconnectTimeoutMs$|^WindowBase\.windowAt\(/,
  'options that a join ignores': /^StreamJoinedOptions\.thisStore\./
}

const inputs = listTimeInputs()
const isSetting = (name: string): boolean => name.startsWith('ClientSettings.')

test('every time and duration of the public API accepts Temporal, and has a test', () => {
  const tables = [
    BROKER_DURATIONS,
    CLIENT_DURATIONS,
    CLIENT_TIMES,
    HTTP_DURATIONS,
    HTTP_TIMES,
    STREAMS_DURATIONS,
    STREAMS_TIMES
  ]
  const tested = new Set(tables.flatMap(Object.keys).flatMap((names) => names.split(',')))
  const wanted = inputs.filter(({ name }) => !Object.values(EXCEPTIONS).some((pattern) => pattern.test(name)))

  assert.ok(wanted.length > 200, 'the list finds the inputs')
  assert.deepEqual(
    wanted.filter(({ name, acceptsTemporal }) => !acceptsTemporal || !(tested.has(name) || isSetting(name))),
    []
  )
})

test('every client setting with a unit of time reads a duration in that unit', () => {
  const tables = [adminConfigDefinitions, consumerConfigDefinitions, producerConfigDefinitions]
  // These settings are refused whatever their value.
  const settings = inputs.filter(({ name }) => isSetting(name) && !name.includes('Assertion'))

  for (const option of settings.map(({ name }) => name.slice('ClientSettings.'.length))) {
    const table = tables.find((each) => each.keys().some((name) => camelCase(name) === option)) ?? assert.fail(option)
    const read = (value: unknown) => resolveOptions('client', table, { [option]: value }).settings
    assert.deepEqual(read(Temporal.Duration.from({ minutes: 1 })), read(option.endsWith('Ms') ? 60_000 : 60))
    assert.throws(() => read(new Date()), /\.(ms|seconds) must be a number of ms or a Temporal.Duration, not a Date/)
  }
})
