// Generates the JsonConverter's envelopes: usual ones, unusual ones and damaged ones.

import type { Prng } from '@odradek/base'

const NUMBERS = `0 -0 1 -1 7 128 -129 32768 2147483648 999999999999999 -99999999999999 1000000000000000 9007199254740993
  9223372036854775807 -9223372036854775809 123456789012345678901234567890 0.5 1.5 1.50 10.0 -0.0 0.1 1e3 1E+2 1.5e-7
  0.0000001 1e400 0.10000000000000001 12345678901234.56`.split(/\s+/)
const MALFORMED = ['007', '-01', '00.5', '1.', '.5', '-', '1e', '1.5.5', '+1', '2-1', 'tru', '\ufeff1', '']
const STRINGS = [
  '',
  'a',
  'AQ==',
  'NaN',
  '1.50',
  '1234567890123456',
  'é😀',
  '\\',
  '"1.5',
  '"payload":',
  '"schema":null}'
]
const NAMES = ['a', 'b', 'payload', 'schema', '__proto__', 'toString', '1', '0', 'x"payload', 'é']
const NUMERIC_TYPES = ['int8', 'int16', 'int32', 'int64', 'float', 'double']
const LOGICAL = 'org.apache.kafka.connect.data'
const ENDINGS = [' ', '\r\n', '}', ' x', '\u00a0', '{}', '\0']

interface Generated {
  /** The members of the schema's object. */
  readonly members: string
  readonly value: () => string
}

export function createDocuments(random: Prng): () => Buffer {
  const pick = <T>(items: readonly T[]): T => random.pick(items)
  const oneIn = (count: number): boolean => random.below(count) === 0
  const some = <T>(create: () => T): T[] => Array.from({ length: random.below(4) }, create)
  const number = (): string => (oneIn(100) ? pick(MALFORMED) : oneIn(2) ? pick(NUMBERS) : pick(['-0', '1', '42']))
  const string = (): string => JSON.stringify(pick(STRINGS))
  const name = (): string => JSON.stringify(pick(NAMES))
  const array = (item: () => string): string => `[${some(item)}]`
  const object = (item: () => string): string => `{${some(() => `${name()}:${item()}`)}}`
  const anything = (): string =>
    pick([number, number, string, string, () => 'null', () => 'true', () => array(anything), () => object(anything)])()

  function createType(depth: number): Generated {
    const kind = random.below(depth < 2 ? 11 : 6)
    if (kind < 2) return { members: `"type":"${pick(NUMERIC_TYPES)}"`, value: number }
    if (kind === 2) return { members: `"type":"${pick(['string', 'bytes'])}"`, value: string }
    if (kind === 3) return { members: `"type":"int64","name":"${LOGICAL}.Timestamp"`, value: number }
    if (kind === 4)
      return { members: '"type":"map","keys":{"type":"string"},"values":null', value: () => object(number) }
    if (kind === 5) {
      const decimal = `${LOGICAL}.${pick(['D', '\\u0044'])}ecimal`
      return { members: `"type":"bytes","name":"${decimal}","parameters":{"scale":"2"}`, value: pick([number, string]) }
    }
    if (kind === 6) {
      const items = createSchema(depth + 1)
      return { members: `"type":"array","items":{${items.members}}`, value: () => array(items.value) }
    }

    const fields = some(() => ({ field: name(), ...createSchema(depth + 1) }))
    return {
      members: `"type":"struct","fields":[${fields.map(({ field, members }) => `{${members},"field":${field}}`)}]`,
      value: () => `{${fields.map(({ field, value }) => `${field}:${value()}`)}}`
    }
  }

  function createSchema(depth: number): Generated {
    const { members, value } = createType(depth)
    const more = [
      `,"optional":${!oneIn(4)}`,
      oneIn(4) ? `,"default":${value()}` : '',
      oneIn(6) ? `,"version":${number()}` : '',
      oneIn(20) ? `,${name()}:${anything()}` : ''
    ]
    return { members: members + more.join(''), value: () => (oneIn(6) ? 'null' : oneIn(12) ? anything() : value()) }
  }

  // Each schema has a twin of the same length that differs only at its end.
  const schemas = [0, 0, 0].map(createSchema).flatMap(({ members, value }) => {
    return ['a', 'b'].map((doc) => ({ text: `{${members},"doc":"${doc}"}`, value }))
  })
  schemas.push({ text: pick(['null', 'null', '{}', '1']), value: anything })
  let current = pick(schemas)

  return () => {
    if (oneIn(3)) current = pick(schemas)
    const space = (): string => (oneIn(30) ? pick([' ', '\n\t']) : '')
    const member = (key: string, value: string): string => `${space()}"${key}"${space()}:${space()}${value}${space()}`
    const members = [member('schema', current.text), member('payload', current.value())]
    if (oneIn(20)) members.reverse()
    if (oneIn(40)) members.pop()
    if (oneIn(8)) {
      const key = pick(['schema', 'payload', 'p\\u0061yload', 'x\\"payload', '__proto__'])
      members.splice(random.below(3), 0, member(key, oneIn(2) ? pick(schemas).text : current.value()))
    }

    const bytes = Buffer.from(`${oneIn(30) ? '\ufeff' : ''}{${members}}${oneIn(15) ? pick(ENDINGS) : ''}`)
    if (oneIn(20)) bytes[random.below(bytes.length)] = pick([0xff, 0xc3, ...Buffer.from('"\\{}0.,')])
    return oneIn(30) ? bytes.subarray(0, 1 + random.below(bytes.length)) : bytes
  }
}
