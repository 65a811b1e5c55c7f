// JSON request and response bodies. A body is scanned against limits before it is parsed, because a few bytes of JSON
// can cost a thousand times their size in memory and time.

import { rawJson } from '@odradek/base'
import { NumberText } from '../converters/json-text.ts'
import { RestError } from '../plugins.ts'

export const BODY_BYTES_MAX = 10 * 1024 * 1024
/** Counts array items and object members. */
const VALUES_MAX = 200_000
const DEPTH_MAX = 32

const [QUOTE, BACKSLASH, COMMA] = Buffer.from('"\\,')
/** `[` and `{`, and `]` and `}`, differ only in this bit. */
const CURLY = 0x20
const [OPEN, CLOSE] = Buffer.from('{}')
const [ZERO, NINE, MINUS] = Buffer.from('09-')

/** With `isExact`, numbers keep their source text. */
export function parseBody(body: string, isExact: boolean): unknown {
  const text = body.replace(/^\uFEFF/, '')
  const numberStarts = scanBody(text)
  try {
    const value: unknown = JSON.parse(text)
    return isExact && numberStarts.length > 0 ? parseExactly(text, numberStarts) : value
  } catch (error) {
    // Foreign text: V8's SyntaxError quotes the input, which may contain a secret.
    throw new RestError(400, `The request is not JSON: ${(error as Error).message.replace(/(, )?(\.\.\.)?".*$/s, '')}`)
  }
}

/**
 * Preserves the source text of numbers in valid JSON. A reviver would be several times slower, so each number is
 * replaced with an index into a list of the source texts.
 */
function parseExactly(json: string, numberStarts: readonly number[]): unknown {
  const numbers: NumberText[] = []
  let indexed = ''
  let end = 0
  for (const start of numberStarts) {
    indexed += json.slice(end, start) + numbers.length
    end = numberEnd(json, start)
    numbers.push(new NumberText(json.slice(start, end)))
  }
  const restore = (value: unknown): unknown => {
    if (typeof value === 'number') return numbers[value]
    if (Array.isArray(value)) return value.map(restore)
    if (typeof value !== 'object' || value === null) return value
    const object = value as Record<string, unknown>
    for (const key of Object.keys(object)) object[key] = restore(object[key])
    return object
  }
  return restore(JSON.parse(indexed + json.slice(end)))
}

function numberEnd(json: string, start: number): number {
  const characters = /[-+.\deE]+/y
  characters.lastIndex = start
  characters.test(json)
  return characters.lastIndex
}

/** Enforces the size limits, and returns the start position of each number. */
function scanBody(body: string): number[] {
  if (body.length > BODY_BYTES_MAX) throw new RestError(413, `A request has at most ${BODY_BYTES_MAX} bytes`)
  const numberStarts: number[] = []
  let depth = 0
  let values = 0
  let isInString = false
  for (let at = 0; at < body.length; at++) {
    const code = body.charCodeAt(at)
    if (code === QUOTE) isInString = !isInString
    else if (isInString) at += Number(code === BACKSLASH)
    else if ((code | CURLY) === CLOSE) depth--
    else if (code === COMMA || (code | CURLY) === OPEN) {
      if (code !== COMMA && ++depth > DEPTH_MAX)
        throw new RestError(400, `The JSON of a request has at most ${DEPTH_MAX} levels`)
      if (++values > VALUES_MAX) throw new RestError(413, `The JSON of a request has at most ${VALUES_MAX} values`)
    } else if (((code >= ZERO && code <= NINE) || code === MINUS) && numberStarts.length <= values) {
      numberStarts.push(at)
      at = numberEnd(body, at) - 1
    }
  }
  return numberStarts
}

/** Offsets may contain integers beyond 2^53. */
export function responseText(body: unknown): string {
  try {
    return JSON.stringify(body)
  } catch {
    return JSON.stringify(body, (_, value) => (typeof value === 'bigint' ? rawJson(String(value)) : value))
  }
}
