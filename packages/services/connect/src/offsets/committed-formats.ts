// A worker that runs only sinks often has no lasting offset file. A new sink therefore repeats its formats in the
// metadata of its committed offsets, which would otherwise make it look like an existing connector.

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
export const toFormatsMetadata = (formats: CommittedFormats, firstPartitions: number | undefined): string =>
  `odradek-formats:${JSON.stringify({ ...formats, firstPartitions })}`

const parseFields = (metadata: string) => JSON.parse(METADATA.exec(metadata)?.[1] ?? '{}')

export const parseFirstPartitions = (metadata: string): number | undefined => parseFields(metadata).firstPartitions

export function parseCommittedFormats(metadata = ''): CommittedFormats | undefined {
  const { formats, notes } = parseFields(metadata)
  return formats === undefined ? undefined : { formats, notes }
}
