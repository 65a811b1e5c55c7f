// The encoding of a table's changes in a repartition topic: the values, then a byte that indicates which values are
// present.
import { DecodeError, readVarint, sizeOfVarint, writeVarint } from '@odradek/base'
import type { Serde } from '@odradek/client'
import type { Change } from '../processor/record.ts'
import { loadParts } from './load-schemas.ts'
import { derived, resolveSerde, type SerdeSource, toNullableBytes } from './serde-source.ts'

const OLD = 0
const NEW = 1
const BOTH = 2
/** Added to the three flags above when an additional `isLatest` byte is present, which some versions write. */
const WITH_LATEST = 3

export function changeSerde<V>(value: Serde<V>): Serde<Change<V>> {
  return {
    serialize({ newValue, oldValue }, topic) {
      const fresh = toNullableBytes(value, newValue, topic)
      const old = toNullableBytes(value, oldValue, topic)
      if (fresh === null) return Buffer.concat([old ?? Buffer.alloc(0), Buffer.from([OLD])])
      if (old === null) return Buffer.concat([fresh, Buffer.from([NEW])])
      const size = Buffer.allocUnsafe(sizeOfVarint(fresh.length))
      writeVarint(size, 0, fresh.length)
      return Buffer.concat([size, fresh, old, Buffer.from([BOTH])])
    },
    deserialize: (bytes, topic) => decodeChange(bytes, (part) => value.deserialize(part, topic)),
    load: loadParts(value, (bytes) => {
      const { newValue, oldValue } = decodeChange(bytes, (part) => part)
      return [newValue, oldValue]
    })
  }
}

function decodeChange<V>(bytes: Buffer, read: (part: Buffer) => V): Change<V> {
  const flag = bytes[bytes.length - 1]
  if (flag === undefined || flag >= 2 * WITH_LATEST)
    throw new DecodeError(`a change of a table cannot end with ${flag}`)
  const hasLatest = flag >= WITH_LATEST
  const isLatest = !hasLatest || bytes[bytes.length - 2] === 1
  const data = bytes.subarray(0, hasLatest ? -2 : -1)
  const kind = flag % WITH_LATEST
  if (kind === OLD) return { newValue: null, oldValue: read(data), isLatest }
  if (kind === NEW) return { newValue: read(data), oldValue: null, isLatest }
  const { value: length, end } = readVarint(data, 0)
  if (length < 0 || end + length > data.length)
    throw new DecodeError(`a change of a table with ${data.length} bytes cannot have a new value of ${length} bytes`)
  return { newValue: read(data.subarray(end, end + length)), oldValue: read(data.subarray(end + length)), isLatest }
}

export function changeSerdeSource<V>(value: SerdeSource<V>): SerdeSource<Change<V>> {
  return derived((defaults) => changeSerde(resolveSerde(value, defaults, 'value')))
}
