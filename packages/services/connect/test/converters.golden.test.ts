import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Converter } from '../src/converters/converter.ts'
import { SimpleHeaderConverter } from '../src/converters/header-converter.ts'
import { JsonConverter } from '../src/converters/json-converter.ts'
import {
  BooleanConverter,
  ByteArrayConverter,
  NumberConverter,
  StringConverter
} from '../src/converters/simple-converters.ts'
import type { Tagged, TaggedSchema } from './golden.ts'
import { dataOf, lines, plain, plainSchema, scaled, schemaOf } from './golden.ts'

interface Line {
  converter: string
  direction: string
  schema?: TaggedSchema | null
  value?: Tagged
  text?: string | null
  hex?: string | null
  error?: string
  readBackSchema?: TaggedSchema | null
  readBackValue?: Tagged
  'schemas.enable'?: boolean
  'decimal.format'?: string
}

const makers: Record<string, (line: Line) => Converter> = {
  JsonConverter: (line) =>
    new JsonConverter({
      'schemas.enable': String(line['schemas.enable']),
      'decimal.format': line['decimal.format'] ?? 'BASE64'
    }),
  StringConverter: () => new StringConverter(),
  ByteArrayConverter: () => new ByteArrayConverter(),
  BooleanConverter: () => new BooleanConverter(),
  SimpleHeaderConverter: () => new SimpleHeaderConverter()
}
for (const kind of ['Short', 'Integer', 'Long', 'Float', 'Double'] as const)
  makers[`${kind}Converter`] = () => new NumberConverter(kind)

/** The results here of calls that fail in Java, by its message. */
const accepted: readonly (readonly [RegExp, (line: Line) => string])[] = [
  [/BigDecimal does not have/, (line) => enveloped(line, '1.10')],
  [/Date does not have/, (line) => enveloped(line, '"1970-01-01T00:00:00.005Z"')],
  // JavaScript has one kind of whole number.
  [/to short \(was class java.lang.Integer/, () => '\x00\x05'],
  [/^NullPointerException/, () => 'null']
]
const enveloped = (line: Line, payload: string): string =>
  line['schemas.enable'] ? `{"schema":null,"payload":${payload}}` : payload
/** Java names its class where the message here names a kind of value. */
const withoutClass = (message: string): string => message.replace(/(objects of type )?class java[\w.]+|a string/, '')

function check(line: Line): void {
  const converter = makers[line.converter](line)
  const isWriting = line.direction.startsWith('from')
  const write = () => converter.fromConnect(schemaOf(line.schema), scaled(schemaOf(line.schema), dataOf(line.value)))
  const read = () => converter.toConnect(bytesOf(line))
  if (line.error !== undefined) {
    const own = accepted.find(([message]) => message.test(line.error ?? ''))?.[1]
    if (own !== undefined) {
      assert.equal(String(isWriting ? write() : read().value), own(line))
      return
    }
    assert.throws(
      isWriting ? write : read,
      (error: Error) =>
        withoutClass(`${error.name}: ${error.message}`.split('\n')[0]) === withoutClass(line.error ?? '')
    )
    return
  }
  if (!isWriting) {
    assert.deepEqual(plain(read().value), plain(dataOf(line.value)))
    assert.deepEqual(plainSchema(read().schema), plainSchema(schemaOf(line.schema)))
    return
  }
  const written = write()
  if (line.text === undefined) assert.equal(written?.toString('hex') ?? null, line.hex)
  else assert.equal(written?.toString() ?? null, line.text)
  if (line.readBackSchema === undefined || line.text === null) return
  const back = converter.toConnect(written)

  // An intended difference: Java reads its own NaN and infinities as 0, and here they come back.
  const isLostInJava = /"payload":"(NaN|-?Infinity)"/.test(line.text ?? '') && line.schema?.type.startsWith('FLOAT')
  assert.deepEqual(plain(back.value), plain(dataOf(isLostInJava ? line.value : line.readBackValue)))
  assert.deepEqual(plainSchema(back.schema), plainSchema(schemaOf(line.readBackSchema)))
}

function bytesOf({ text, hex }: Line): Buffer | null {
  if (text !== undefined && text !== null) return Buffer.from(text)
  return typeof hex === 'string' ? Buffer.from(hex, 'hex') : null
}

for (const name of Object.keys(makers)) {
  test(`${name} writes and reads the same bytes as Apache Kafka's`, () => {
    const cases = lines<Line>('connect-converters.ndjson.gz').filter(({ converter }) => converter === name)
    assert.ok(cases.length > 0)
    const failures = cases.flatMap((line) => {
      try {
        check(line)
        return []
      } catch (error) {
        return [
          `${JSON.stringify(line, (_, value) => (typeof value === 'bigint' ? String(value) : value)).slice(0, 400)}\n${(error as Error).message.slice(0, 400)}`
        ]
      }
    })
    assert.equal(failures.length, 0, failures.slice(0, 12).join('\n\n'))
  })
}
