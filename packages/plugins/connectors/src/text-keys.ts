import { type ConnectValue, DataError } from '@odradek/connect'

const REPLACEMENT_CHARACTER = '\ufffd'

/**
 * Throws for a key that the StringConverter decoded from invalid UTF-8. All invalid bytes become the same character, so
 * distinct keys, such as the Java longs 128 and 129, would share a row.
 */
export function checkTextKey(key: ConnectValue): void {
  if (typeof key !== 'string' || !key.includes(REPLACEMENT_CHARACTER)) return
  throw new DataError(
    'the key has the character U+FFFD in place of bytes that are not UTF-8: set key.converter to the converter of its type, or key.converter.converter.encoding'
  )
}
