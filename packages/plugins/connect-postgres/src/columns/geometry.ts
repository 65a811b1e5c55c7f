// PostgreSQL's geometric types, and those of PostGIS, as Debezium's structs with well-known binary (WKB).

import type { ConnectObject, Field, Schema } from '@odradek/connect'
import type { Mapping } from './source-types.ts'

const WKB_KINDS = { point: 1, line: 2, polygon: 3 }
const HAS_SRID = 0x20000000

const double = (name: string): Field => ({ name, schema: { type: 'FLOAT64' } })
const SRID: Field = { name: 'srid', schema: { type: 'INT32', optional: true } }
const WKB: Field = { name: 'wkb', schema: { type: 'BYTES' } }

const struct = (name: string, doc: string, fields: Field[], version = 1): Schema => ({
  type: 'STRUCT',
  name: `io.debezium.data.geometry.${name}`,
  version,
  doc,
  fields
})

const POINT = struct('Point', 'Geometry (POINT)', [
  double('x'),
  double('y'),
  { name: 'wkb', schema: { type: 'BYTES', optional: true } },
  SRID
])
const EXTENSIONS: Schema = { type: 'MAP', keys: { type: 'STRING' }, values: { type: 'STRING' }, optional: true }
const GEOMETRY = struct('Geometry', 'Geometry', [WKB, SRID, { name: 'extensions', schema: EXTENSIONS }], 2)

const numbersIn = (text: string): number[] => (text.match(/[^\s,()[\]{}<>]+/g) ?? []).map(Number)

function wkb(kind: keyof typeof WKB_KINDS, coordinates: readonly number[]): Buffer {
  const points = coordinates.length / 2
  const header = [WKB_KINDS[kind], ...{ point: [], line: [points], polygon: [1, points] }[kind]]
  const bytes = Buffer.alloc(1 + 4 * header.length + 8 * coordinates.length)
  let at = bytes.writeUInt8(1)
  for (const word of header) at = bytes.writeUInt32LE(word, at)
  for (const coordinate of coordinates) at = bytes.writeDoubleLE(coordinate, at)
  return bytes
}

const point = ([x, y]: readonly number[]): ConnectObject => ({ x, y, wkb: wkb('point', [x, y]), srid: null })

function shape(type: string, toWkb: (coordinates: number[]) => Buffer): Mapping {
  const parse = (text: string): ConnectObject => ({
    wkb: toWkb(numbersIn(text)),
    srid: null,
    extensions: type === 'path' ? { type, closed: String(text.startsWith('(')) } : { type }
  })
  return { schema: GEOMETRY, parse, empty: parse('(0,0),(0,0)') }
}

function numbers(schema: Schema, build: (values: number[]) => ConnectObject): Mapping {
  return { schema, parse: (text) => build(numbersIn(text)), empty: build([0, 0, 0]) }
}

/** The text of PostGIS is extended WKB in hexadecimal digits. */
function postgis(schema: Schema): Mapping {
  const parse = (text: string): ConnectObject => {
    const bytes = Buffer.from(text, 'hex')
    const word = (at: number): number => (bytes[0] === 1 ? bytes.readInt32LE(at) : bytes.readInt32BE(at))
    return { wkb: bytes, srid: word(1) & HAS_SRID ? word(5) : null, ...(schema === GEOMETRY && { extensions: null }) }
  }
  return { schema, parse, empty: parse('010700000000000000') }
}

export const GEOMETRIC: Readonly<Record<string, Mapping>> = {
  point: numbers(POINT, point),
  line: numbers(struct('Line', 'Geometry (LINE)', [...'abc'].map(double)), ([a, b, c]) => ({ a, b, c })),
  circle: numbers(
    struct('Circle', 'Geometry (CIRCLE)', [{ name: 'center', schema: POINT }, double('radius')]),
    (values) => ({ center: point(values), radius: values[2] })
  ),
  box: shape('box', ([x1, y1, x2, y2]) => wkb('polygon', [x1, y1, x1, y2, x2, y2, x2, y1, x1, y1])),
  lseg: shape('lseg', (coordinates) => wkb('line', coordinates)),
  path: shape('path', (coordinates) => wkb('line', coordinates)),
  polygon: shape('polygon', (coordinates) => wkb('polygon', [...coordinates, ...coordinates.slice(0, 2)])),
  geometry: postgis(GEOMETRY),
  geography: postgis(struct('Geography', 'Geography', [WKB, SRID]))
}
