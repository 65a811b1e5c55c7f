// Decodes text files from any editor or shell. Windows PowerShell writes UTF-16, and Notepad adds a byte order mark.
import { isUtf8 } from 'node:buffer'
import { OdradekError } from '../errors.ts'

export type TextEncoding = 'utf-8' | 'utf-16le' | 'utf-16be'

/** The encoding of a byte order mark at the start, with the length of the mark. */
export function byteOrderMark(
  bytes: Uint8Array
): { readonly encoding: TextEncoding; readonly length: number } | undefined {
  const [first, second, third] = bytes
  if (first === 0xef && second === 0xbb && third === 0xbf) return { encoding: 'utf-8', length: 3 }
  if (first === 0xff && second === 0xfe) return { encoding: 'utf-16le', length: 2 }
  if (first === 0xfe && second === 0xff) return { encoding: 'utf-16be', length: 2 }
  return undefined
}

/**
 * The text of a file in UTF-8, or in the encoding that its byte order mark declares. Otherwise it throws an error that
 * starts with `name`. With `fatal: false`, invalid bytes become U+FFFD, which suits formats whose content is ASCII.
 */
export function fileText(bytes: Uint8Array, name: string, { fatal = true } = {}): string {
  try {
    const text = new TextDecoder(byteOrderMark(bytes)?.encoding, { fatal }).decode(bytes)
    // UTF-16 without a mark and UTF-32 can pass the decoder, with a NUL beside each letter.
    if (!text.slice(0, 2).includes('\0')) return text
  } catch (error) {
    if ((error as { code?: string }).code === 'ERR_STRING_TOO_LONG') throw error
  }
  throw new OdradekError('INPUT_INVALID', `${name} is not UTF-8, or UTF-16 with a byte order mark: save it as UTF-8`)
}

/** The text of a properties file, which can also be ISO-8859-1, because Kafka reads it in that encoding. */
export function propertiesText(bytes: Uint8Array, name: string): string {
  const isLatin1 = byteOrderMark(bytes) === undefined && !isUtf8(bytes)
  return fileText(isLatin1 ? Buffer.from(Buffer.from(bytes).toString('latin1')) : bytes, name)
}

/**
 * Properties files and `docker run --env-file` have no quotes: quotes around a value become part of it, which is never
 * intended.
 */
export const isQuoted = (value: string): boolean => /^\s*(["']).*\1\s*$/s.test(value)
export const QUOTES_HINT = 'the quotes around the value are a part of it; leave them out'
