// Applies a search to records, and reports those that it could not check.
//
// Invariant: a record is left out silently only if the search does not match it, whatever its undecoded parts contain.
import type { OdradekError } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import {
  type Content,
  createViewer,
  type Decoder,
  NO_REGISTRY,
  PREVIEW_BYTES,
  type RecordView,
  toPreview,
  withSchemaId
} from './contents.ts'
import { compileFilter, compileUndecidedTest, type Part } from './filter.ts'
import { isPlainText } from './guesses.ts'
import type { LiveQuery } from './read.ts'

export type Finder = (record: ConsumerRecord) => RecordView | undefined | Promise<RecordView | undefined>

const NO_SCHEMA = 'The bytes are not JSON and refer to no schema, so their field names are unknown'

/**
 * Creates a function that returns a record's view if the record matches the search. Decoded keys and values are
 * searched in their displayed form, and using their schema. The caller awaits each result before the next call.
 */
export function createFinder(
  { topic, search, isWholeId }: LiveQuery,
  decoder: Decoder | undefined,
  onUndecoded: (reason: string, record: ConsumerRecord, isOutage: boolean) => void
): Finder {
  const isWanted = compileFilter(search, { isWholeId })
  const findObstacle = compileUndecidedTest(search, { isWholeId })
  const failures = new Map<string, Error>()
  const watchedDecoder: Decoder | undefined =
    decoder &&
    ((bytes, subject, use) =>
      decoder(bytes, subject, use).catch((error) => {
        failures.set(subject, error)
        throw error
      }))
  const toRecordView = createViewer(topic, watchedDecoder, { isSearched: true })
  const toPlainView = createViewer(topic, decoder)

  const findDecoded = async (record: ConsumerRecord): Promise<RecordView | undefined> => {
    failures.clear()
    const view = await toRecordView(record, PREVIEW_BYTES)
    const rawKey = decodedBytes(view.key) ?? record.rawKey
    const rawValue = decodedBytes(view.value) ?? record.rawValue
    const find = { key: view.key?.decoded?.find, value: view.value?.decoded?.find }
    const fields = { ...view, rawKey, rawValue, headers: record.headers, find }

    const reason = findObstacle(fields, (part, path) =>
      explainUnread(record, { part, path, content: view[part], failure: failures.get(`${topic}-${part}`) })
    )
    if (reason !== undefined) onUndecoded(reason, record, failures.values().some(isRegistryOutage))
    return isWanted(fields) ? toPreview(view) : undefined
  }

  return (record) => {
    const fields = new SearchedRecord(record)
    const { rawKey, rawValue } = fields
    const isPlain = (rawKey === null || isPlainText(rawKey)) && (rawValue === null || isPlainText(rawValue))
    if (!isPlain) return findDecoded(record)
    return isWanted(fields) ? toPlainView(record, PREVIEW_BYTES) : undefined
  }
}

/** True if the registry has failed temporarily, so that a later search may decode the record. */
function isRegistryOutage({ cause }: Error): boolean {
  return (cause as OdradekError | undefined)?.retriable === true
}

/** Reads the key and value once, and the headers only on demand, because each access creates new Buffers. */
class SearchedRecord {
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly rawKey: Buffer | null
  readonly rawValue: Buffer | null
  readonly #record: ConsumerRecord
  #headers: ConsumerRecord['headers'] | undefined

  constructor(record: ConsumerRecord) {
    this.partition = record.partition
    this.offset = record.offset
    this.timestamp = record.timestamp
    this.rawKey = record.rawKey
    this.rawValue = record.rawValue
    this.#record = record
  }

  get headers(): ConsumerRecord['headers'] {
    this.#headers ??= this.#record.headers
    return this.#headers
  }
}

function decodedBytes(content: Content | null): Buffer | undefined {
  const text = content?.decoded?.text
  // The quotes of a string belong to its JSON, and not to its value.
  return text === undefined ? undefined : Buffer.from(text.startsWith('"') ? JSON.parse(text) : text)
}

interface Reading {
  readonly part: Part
  /** Empty if the search reads the whole key or value. */
  readonly path: readonly string[]
  readonly content: Content | null
  /** The decoder's error. */
  readonly failure: Error | undefined
}

/** Why a search cannot read this path of a key or value, or undefined if it can. */
function explainUnread(record: ConsumerRecord, { part, path, content, failure }: Reading): string | undefined {
  if (content === null || content.problem !== undefined) return content?.problem
  const format = content.decoded?.format
  const bytes = (part === 'key' ? record.rawKey : record.rawValue) as Buffer
  if ((format !== undefined && !format.startsWith('probably')) || isPlainText(bytes)) return undefined

  const header = record.header(`__${part}_schema_id`)
  if (withSchemaId(bytes, header) !== undefined) {
    // A large int64 begins like a schema id. It counts as a number unless the registry failed to respond.
    const cause = failure?.cause as (OdradekError & { status?: number }) | undefined
    const isNumber = !header && path.length === 0 && (cause === undefined || cause.status === 404)
    return isNumber ? undefined : `The ${part} may refer to a schema, but ${failure?.message ?? NO_REGISTRY}`
  }

  // The parser also reads JSON with invalid UTF-8, and Protobuf without a schema has field numbers.
  const hasFields =
    format === undefined
      ? /^\s*[[{]\s*["[{]/.test(bytes.toString('latin1', 0, 64))
      : format !== 'probably Protobuf' || path.every((step) => /^(\d+|\*)$/.test(step))
  return path.length === 0 || hasFields ? undefined : NO_SCHEMA
}
