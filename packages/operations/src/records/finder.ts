import type { ConsumerRecord } from '@odradek/client'
import {
  type Content,
  createViewer,
  type Decoder,
  isPlain,
  PREVIEW_BYTES,
  type RecordView,
  toPreview
} from './contents.ts'
import { compileFilter } from './filter.ts'
import type { LiveQuery } from './read.ts'

export type Finder = (record: ConsumerRecord) => RecordView | undefined | Promise<RecordView | undefined>

/**
 * Creates a function that returns a record's view if the record matches the search. Decoded keys and values are
 * searched in their displayed form, and using their schema.
 */
export function createFinder({ topic, search }: LiveQuery, decoder: Decoder | undefined): Finder {
  const isWanted = compileFilter(search)
  const toRecordView = createViewer(topic, decoder, { isSearched: true })
  const toPlainView = createViewer(topic, decoder)
  const decoded = (content: Content | null): Buffer | undefined => {
    const text = content?.decoded?.text
    // The quotes of a string belong to its JSON, and not to its value.
    return text === undefined ? undefined : Buffer.from(text.startsWith('"') ? JSON.parse(text) : text)
  }
  const findDecoded = async (record: ConsumerRecord): Promise<RecordView | undefined> => {
    const view = await toRecordView(record, PREVIEW_BYTES)
    const rawKey = decoded(view.key) ?? record.rawKey
    const rawValue = decoded(view.value) ?? record.rawValue
    const find = { key: view.key?.decoded?.find, value: view.value?.decoded?.find }
    return isWanted({ ...view, rawKey, rawValue, headers: record.headers, find }) ? toPreview(view) : undefined
  }
  return (record) => {
    // Read the fields once, because each access to a record's bytes creates a new Buffer.
    const { partition, offset, timestamp, rawKey, rawValue, headers } = record
    const fields = { partition, offset, timestamp, rawKey, rawValue, headers }
    if (!isPlain(fields)) return findDecoded(record)
    return isWanted(fields) ? toPlainView(record, PREVIEW_BYTES) : undefined
  }
}
