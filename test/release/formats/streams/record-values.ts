// The bytes that `json()` writes into records and jobs for the types that JSON lacks. stored-values.ts has those of stores.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { json } from 'odradek'
import { z } from 'zod'
import { readJson, type StoredFormat, writeJson } from '../format.ts'

const FILE = 'record-values.json'
const PLAIN = { long: 2n ** 63n + 1n, bytes: Buffer.of(0, 255) }
const TYPED = {
  map: new Map([['a', 1n]]),
  mapOfDates: new Map([[new Date(5), 'a']]),
  set: new Set(['a']),
  floats: Float64Array.of(0.5),
  error: Object.assign(new RangeError('far', { cause: new Error('no map') }), { code: 'FAR' }),
  url: new URL('https://example.com/'),
  time: Temporal.ZonedDateTime.from('2026-10-25T02:30:00.000000001+01:00[Europe/Berlin]')
}

const typed = json(
  z.object({
    map: z.map(z.string(), z.bigint()),
    mapOfDates: z.map(z.date(), z.string()),
    set: z.set(z.string()),
    floats: z.instanceof(Float64Array),
    error: z.instanceof(RangeError),
    url: z.instanceof(URL),
    time: z.instanceof(Temporal.ZonedDateTime)
  })
)

export const recordValues: StoredFormat = {
  name: 'record-values',
  title: 'bytes, long integers and the types that a schema names are read from a record as they were written',

  async record(folder) {
    const values = [json().serialize(PLAIN, 'orders'), typed.serialize(TYPED, 'orders')]
    writeJson(join(folder, FILE), values.map(String))
  },

  async verify(folder) {
    const [plain, withSchema] = readJson<string[]>(join(folder, FILE)).map((text) => Buffer.from(text))
    assert.deepEqual(json().deserialize(plain, 'orders'), PLAIN)
    const value = typed.deserialize(withSchema, 'orders')
    assert.deepEqual(value, TYPED)
    assert.equal(String(value.time), String(TYPED.time))
  }
}
