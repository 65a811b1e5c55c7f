// The format strings of `odradek consume -f`, with the same placeholders as kcat and rpk.
import { escapeControls } from '@odradek/cli/tool'
import type { ConsumerRecord } from '@odradek/client'
import { usageError } from './arguments.ts'
import type { OutputBuffer } from './output-buffer.ts'

type Shown = ConsumerRecord<unknown, unknown>
export type Format = (record: Shown, output: OutputBuffer) => void

const headersText = (record: Shown): string =>
  record.headers
    .map(({ key, value }) => `${key}=${value === null ? 'NULL' : Buffer.from(value).toString('utf8')}`)
    .join(',')

const letters: Readonly<Record<string, (record: Shown) => string | Buffer>> = {
  t: ({ topic }) => topic,
  p: ({ partition }) => String(partition),
  o: ({ offset }) => String(offset),
  k: ({ rawKey }) => rawKey ?? '',
  K: ({ rawKey }) => String(rawKey?.length ?? -1),
  v: ({ rawValue }) => rawValue ?? '',
  s: ({ rawValue }) => rawValue ?? '',
  V: ({ rawValue }) => String(rawValue?.length ?? -1),
  S: ({ rawValue }) => String(rawValue?.length ?? -1),
  h: headersText,
  H: ({ headers }) => String(headers.length),
  T: ({ timestamp }) => String(timestamp),
  // A timestamp in nanoseconds is outside the range of `Date`.
  d: ({ timestamp }) => new Date(timestamp).toJSON() ?? String(timestamp),
  e: ({ leaderEpoch }) => String(leaderEpoch ?? -1),
  '%': () => '%'
}

const escapes: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', '0': '\0', '\\': '\\' }

export const formatHelp =
  '%t topic, %p partition, %o offset, %k key, %K key length, %v value (%s), %V value length, %h headers, %H header count, %T timestamp, %d date, %e leader epoch, %% percent; \\n \\t \\0 \\xHH'

/** On a terminal, the record's control characters are escaped, and those of the format string are kept. */
export function parseFormat(text: string, { isTerminal = false } = {}): Format {
  const parts: (Buffer | ((record: Shown) => string | Buffer))[] = []
  for (const [piece, letter, hex, escaped] of text.matchAll(/%(.)|\\x([0-9a-fA-F]{2})|\\(.)|[^%\\]+|[%\\]/gs)) {
    if (letter !== undefined) {
      const part = letters[letter]
      if (part === undefined) throw usageError(`The format has no %${letter}. Valid placeholders: ${formatHelp}`)
      parts.push(isTerminal ? (record) => escapeControls(part(record)) : part)
    } else if (hex !== undefined) parts.push(Buffer.from(hex, 'hex'))
    else parts.push(Buffer.from(escaped === undefined ? piece : (escapes[escaped] ?? escaped)))
  }
  return (record, output) => {
    for (const part of parts) output.add(typeof part === 'function' ? part(record) : part)
  }
}

/** Converts a format string's escape sequences to bytes. */
export const unescaped = (text: string): Buffer =>
  Buffer.concat(
    Array.from(text.matchAll(/\\x([0-9a-fA-F]{2})|\\(.)|[^\\]+|\\/gs), ([piece, hex, escaped]) =>
      hex === undefined ? Buffer.from(escapes[escaped] ?? piece) : Buffer.from(hex, 'hex')
    )
  )
