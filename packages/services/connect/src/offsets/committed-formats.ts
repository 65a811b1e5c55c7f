// A worker that runs only sinks often has no lasting offset file. A new sink therefore repeats its formats in the
// metadata of its committed offsets, which would otherwise make it look like an existing connector. An appending
// sink also stores each partition's gap there.

import type { Sink } from '../connector.ts'
import { FORMATS_SETTING, isNewConnector, NEW_CONNECTOR, type Settings } from '../settings.ts'

export interface CommittedFormats {
  readonly formats: string
  readonly notes?: Sink['formatNotes']
}

/** An upsert sink adds the fields to its checkpoint, which has the prefix `odradek:`. */
const METADATA = /^odradek(?:-formats)?:(\{.*)/s

/** Undefined for an existing connector. */
export function toCommittedFormats(settings: Settings, sink?: Sink): CommittedFormats | undefined {
  return isNewConnector(settings) ? { formats: NEW_CONNECTOR[FORMATS_SETTING], notes: sink?.formatNotes } : undefined
}

/** `firstPartitions` is the consumer's first partition count, whose own note this metadata replaces. */
export function toFormatsMetadata(
  fields: Partial<CommittedFormats> & { firstPartitions?: number | undefined; gapMs?: number | undefined }
): string | undefined {
  const json = JSON.stringify(fields)
  return json === '{}' ? undefined : `odradek-formats:${json}`
}

const parseFields = (metadata: string) => JSON.parse(METADATA.exec(metadata)?.[1] ?? '{}')

export const parseFirstPartitions = (metadata: string): number | undefined => parseFields(metadata).firstPartitions

/** Undefined if no worker has written the metadata. */
export const parseGap = (metadata = ''): number | undefined =>
  METADATA.test(metadata) ? (parseFields(metadata).gapMs ?? 0) : undefined

export function parseCommittedFormats(metadata = ''): CommittedFormats | undefined {
  const { formats, notes } = parseFields(metadata)
  return formats === undefined ? undefined : { formats, notes }
}
