// Reads the JsonConverter's envelopes without parsing a schema that an earlier record had.
//
// The head of an envelope is the bytes before its first `"payload":`. A head is parsed once, and the payload is parsed
// on its own. This reader reports no errors: it declines a document that is unusual or malformed, and the
// converter then parses all of it.

import type { Schema } from '../data/schema.ts'
import {
  decodeJson,
  hasTrailingZero,
  isJsonObject,
  type Json,
  needsDigits,
  parseJsonText,
  parsePayload
} from './json-text.ts'
import { SchemaCache } from './schema-cache.ts'

const PAYLOAD_KEY = Buffer.from('"payload":')
const ENVELOPE_END = /\}[ \t\r\n]*$/y

interface Head {
  /** Includes the payload's key. */
  readonly bytes: Uint8Array
  /** Whether the head alone makes the whole document keep the digits of its numbers. */
  readonly keepsDigits: boolean
  /** Undefined if the head does not start an envelope with a valid schema. */
  readonly schema: Schema | null | undefined
  /** The schema for a payload that keeps its digits although the head does not. Default values can differ. */
  schemaWithDigits?: Schema | null | undefined
}

interface EnvelopeOptions {
  readonly isExact: boolean
  readonly schemasMax: number
  readonly parseSchema: (json: Json) => Schema | null
}

export class EnvelopeReader {
  readonly #options: EnvelopeOptions
  readonly #heads: SchemaCache<Head>
  #last: Head | undefined

  constructor(options: EnvelopeOptions) {
    this.#options = options
    this.#heads = new SchemaCache(options.schemasMax)
  }

  read(document: Uint8Array): { schema: Schema | null; payload: Json } | undefined {
    const bytes = Buffer.isBuffer(document)
      ? document
      : Buffer.from(document.buffer, document.byteOffset, document.length)
    try {
      const head = this.#findHead(bytes)
      if (head?.schema === undefined) return undefined

      const rest = bytes.subarray(head.bytes.length - PAYLOAD_KEY.length)
      const text = decodeJson(rest)
      const end = text.lastIndexOf('}')
      ENVELOPE_END.lastIndex = end
      if (!ENVELOPE_END.test(text)) return undefined

      const keepsDigits = head.keepsDigits || this.#needsDigits(rest, text)
      const payload = parsePayload(text.slice(PAYLOAD_KEY.length, end), keepsDigits)
      if (keepsDigits === head.keepsDigits) return { schema: head.schema, payload }

      if (head.schemaWithDigits === undefined) head.schemaWithDigits = this.#parseHead(head.bytes, true)
      return head.schemaWithDigits === undefined ? undefined : { schema: head.schemaWithDigits, payload }
    } catch {
      return undefined
    }
  }

  #findHead(bytes: Buffer): Head | undefined {
    // Consecutive records usually have the same schema, and comparing is cheaper than searching and hashing.
    const last = this.#last?.bytes
    if (last !== undefined && bytes.length > last.length && bytes.compare(last, 0, last.length, 0, last.length) === 0)
      return this.#last

    const keyStart = bytes.indexOf(PAYLOAD_KEY)
    if (keyStart < 0) return undefined

    const length = keyStart + PAYLOAD_KEY.length
    const key = bytes.toString('latin1', 0, length)
    let head = this.#heads.get(key)
    if (head === undefined) {
      // A copy, because a view would keep the whole fetch response in memory.
      const copy = new Uint8Array(bytes.subarray(0, length))
      const keepsDigits = this.#needsDigits(copy, decodeJson(copy))
      head = { bytes: copy, keepsDigits, schema: this.#parseHead(copy, keepsDigits) }
      this.#heads.set(key, head)
    }
    this.#last = head
    return head
  }

  #needsDigits(bytes: Uint8Array, text: string): boolean {
    return needsDigits(text) || (this.#options.isExact && hasTrailingZero(bytes))
  }

  /** If one value and a brace complete the head, then its last key belongs to the outermost object. */
  #parseHead(bytes: Uint8Array, keepsDigits: boolean): Schema | null | undefined {
    try {
      const json = parseJsonText(`${decodeJson(bytes)}null}`, keepsDigits)
      return isEnvelope(json) ? this.#options.parseSchema(json.schema) : undefined
    } catch {
      return undefined
    }
  }
}

export function isEnvelope(json: Json): json is { readonly schema: Json; readonly payload: Json } {
  return isJsonObject(json) && Object.keys(json).length === 2 && json.schema !== undefined && json.payload !== undefined
}
