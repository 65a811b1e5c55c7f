// Decides which of Java's lossy conversions a converter omits for a built-in connector. An existing connector keeps the
// bytes of its keys and the types of its columns. A converter's own settings take precedence over these defaults.

import type { Connector } from '../connector.ts'
import { isNewConnector, list, type Settings } from '../settings.ts'

export interface ConverterDefaults {
  /** A null in an optional field is not replaced with the field's default. */
  readonly keepsNulls?: boolean
  /** The connector has no earlier formats to keep. */
  readonly isNew?: boolean
  /** The sink must receive the properties that a JSON Schema does not declare, or stop. */
  readonly checksUndeclared?: boolean
  /** Protobuf times are read in microseconds. */
  readonly readsMicroseconds?: boolean
  /** A Protobuf `uint64` is read as a decimal, and a `Struct` as JSON. */
  readonly readsExactTypes?: boolean
}

/** These transforms would take a number of microseconds for milliseconds, or for a plain number. */
const TIME_TRANSFORM = /TimestampConverter|Cast/

export function converterDefaults(
  connector: Connector,
  settings: Settings,
  { isKey, takesMicroseconds = false }: { isKey: boolean; takesMicroseconds?: boolean | undefined }
): ConverterDefaults {
  if (!connector.isBuiltIn) return {}
  const isNew = isNewConnector(settings)
  if (connector.type === 'source') return { isNew, keepsNulls: !isKey }

  const table = connector.typedTable?.(settings)
  const transforms = list(settings.transforms).map((alias) => settings[`transforms.${alias}.type`] ?? '')
  // A transform may copy a time into the key, where another rounding would make it a different row.
  const mayBeKey = isKey || table?.hasKeysInValue === true || transforms.length > 0
  const allowsMicroseconds = isNew ? !transforms.some((type) => TIME_TRANSFORM.test(type)) : !mayBeKey
  return {
    isNew,
    keepsNulls: !isKey,
    checksUndeclared: !isKey,
    readsMicroseconds: (table !== undefined || (takesMicroseconds && isNew)) && allowsMicroseconds,
    readsExactTypes: table !== undefined && isNew
  }
}
