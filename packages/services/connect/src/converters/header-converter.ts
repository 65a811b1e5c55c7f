// Connect's default header converter. Writes values as strings, and infers their types when reading.

import type { Schema, SchemaAndValue } from '../data/schema.ts'
import { formatValue, parseText } from '../data/text.ts'
import type { ConnectValue } from '../data/value.ts'
import type { Converter } from './converter.ts'

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

export class SimpleHeaderConverter implements Converter {
  fromConnect(schema: Schema | null, value: ConnectValue): Buffer | null {
    return value === null ? null : Buffer.from(formatValue(schema, value))
  }

  /** Bytes that are not valid UTF-8 are returned as BYTES. */
  toConnect(bytes: Uint8Array | null): SchemaAndValue {
    if (bytes === null) return { schema: null, value: null }
    try {
      return parseText(decoder.decode(bytes))
    } catch {
      return { schema: { type: 'BYTES' }, value: bytes }
    }
  }
}
