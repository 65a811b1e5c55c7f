// Converts Debezium's geometry structs and bit strings to PostgreSQL's text format.

import { type ConnectObject, type ConnectValue, DataError, isObject } from '@odradek/connect'

/** `type` is the column's type. Returns undefined if it is not a geometric type. */
export function geometryText(value: ConnectObject, type: string): string | undefined {
  const { x, y, a, b, c, center, radius, wkb, extensions = null } = value
  if (type === 'point') return `(${x},${y})`
  if (type === 'line') return `{${a},${b},${c}}`
  if (type === 'circle' && isObject(center)) return `<(${center.x},${center.y}),${radius}>`
  if (!(wkb instanceof Uint8Array)) return undefined
  const bytes = Buffer.from(wkb)
  if (type === 'geometry' || type === 'geography')
    return `${typeof value.srid === 'number' ? `SRID=${value.srid};` : ''}${bytes.toString('hex')}`
  if (!['box', 'lseg', 'path', 'polygon'].includes(type)) return undefined
  const start = type === 'box' || type === 'polygon' ? 13 : 9
  if (bytes[0] !== 1 || (bytes.length - start) % 16 !== 0) throw new DataError(`the geometry is not a valid ${type}`)
  const points: string[] = []
  for (let at = start; at < bytes.length; at += 16)
    points.push(`(${bytes.readDoubleLE(at)},${bytes.readDoubleLE(at + 8)})`)
  if (type === 'box') return `${points[0]},${points[2]}`
  if (type === 'polygon') return `(${points.slice(0, -1)})`
  return isObject(extensions) && extensions.closed === 'true' ? `(${points})` : `[${points}]`
}

/** The bytes have no leading zeros, which only a column of a fixed length restores. */
export function bitsText(value: ConnectValue, length: number): string {
  if (typeof value === 'boolean') return value ? '1' : '0'
  if (!(value instanceof Uint8Array)) return String(value)
  return BigInt(`0x0${Buffer.from(value).reverse().toString('hex')}`)
    .toString(2)
    .padStart(length, '0')
}
