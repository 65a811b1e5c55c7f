// Decodes text files from any editor or shell. Windows PowerShell writes UTF-16, and Notepad adds a byte order mark.

const utf8 = new TextDecoder('utf-8', { fatal: true })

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
 * The text without its byte order mark; undefined when it is in none of the encodings of Unicode (Windows-1252, for
 * instance).
 */
export function fileText(bytes: Uint8Array): string | undefined {
  const encoding = byteOrderMark(bytes)?.encoding ?? unmarkedEncoding(bytes)
  try {
    return encoding === 'utf-8' ? utf8.decode(bytes) : new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    return undefined
  }
}

/** Detects UTF-16 without a byte order mark: a NUL in the first two bytes can only be half of a UTF-16 character. */
function unmarkedEncoding([first, second]: Uint8Array): TextEncoding {
  if (second === 0 && first !== 0) return 'utf-16le'
  return first === 0 && second !== 0 && second !== undefined ? 'utf-16be' : 'utf-8'
}

/**
 * Properties files and `docker run --env-file` have no quotes: quotes around a value become part of it, which is never
 * intended.
 */
export const isQuoted = (value: string): boolean => /^\s*(["']).*\1\s*$/s.test(value)
export const QUOTES_HINT = 'the quotes around the value are a part of it; leave them out'
