// The bytes of one stored value of each type that the state codec keeps.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { resolveSerde, toBytes } from '../../../../packages/libraries/streams/src/serdes/serde-source.ts'
import { readJson, type StoredFormat, writeJson } from '../format.ts'

const FILE = 'stored-values.json'
const time = Temporal.ZonedDateTime.from('2026-10-25T02:30:00.000000001+01:00[Europe/Berlin]')
const date = time.toPlainDate()
const VALUES: Readonly<Record<string, unknown>> = {
  plain: { nanoseconds: 1.7e18, zero: -0 },
  numbers: [Infinity, Number.NaN, 5n, undefined],
  collections: new Map([[new Date(5), new Set(['a'])]]),
  bytes: [Buffer.from('a'), Uint8Array.of(1), Float64Array.of(0.5), Uint8Array.of(2).buffer],
  texts: [/a/g, new URL('https://example.com/'), new URLSearchParams('a=1')],
  error: Object.assign(new RangeError('far', { cause: 1 }), { stack: 'RangeError: far', code: 'FAR' })
}
const TIMES = [
  ...[time, time.toInstant(), time.toPlainDateTime(), time.toPlainTime(), Temporal.Duration.from('P1MT2S')],
  ...[date, date.toPlainYearMonth(), date.toPlainMonthDay()]
]

const serde = resolveSerde<unknown>(undefined, {}, 'value')
const describeTimes = (times: object[]) => times.map((each) => `${each.constructor.name} ${each}`)

export const storedValues: StoredFormat = {
  name: 'stored-values',
  title: 'each built-in type is read from a store as it was written',

  async record(folder) {
    const entries = Object.entries({ ...VALUES, times: TIMES })
    const texts = entries.map(([name, value]) => [name, String(toBytes(serde, value, 'store'))])
    writeJson(join(folder, FILE), Object.fromEntries(texts))
  },

  async verify(folder) {
    const { times, ...texts } = readJson<Record<string, string>>(join(folder, FILE))
    const read = (text: string) => serde.deserialize(Buffer.from(text), 'store')
    for (const [name, text] of Object.entries(texts)) assert.deepEqual(read(text), VALUES[name])
    assert.deepEqual(describeTimes(read(times) as object[]), describeTimes(TIMES))
  }
}
