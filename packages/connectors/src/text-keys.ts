import { type ConnectValue, DataError } from '@odradek/connect'

const REPLACEMENT_CHARACTER = '\ufffd'

/**
 * Throws for a key that the StringConverter has made of other bytes than UTF-8. It replaces them all with one
 * character, so different keys, such as Java's longs 128 and 129, would share a row.
 */
export function checkTextKey(key: ConnectValue): void {
  if (typeof key !== 'string' || !key.includes(REPLACEMENT_CHARACTER)) return
  throw new DataError(
    'the key has the character U+FFFD in place of bytes that are not UTF-8: set key.converter to the converter of its type, or key.converter.converter.encoding'
  )
}
