// The stored format: plain JSON that describes an application's state. It contains no topic ids, offsets or
// subtopology numbers, so it stays valid in a mirrored or restored cluster. Readers ignore unknown fields; a change
// that older readers would misunderstand needs a new `version`.
import { murmur2 } from '@odradek/base'
import type { SerdeFormats } from '../serdes/serde-format.ts'
import type { FillMethod } from '../topology/table-lineage.ts'

export const DESCRIPTION_VERSION = 1

/** A property that could not be identified is absent, and is compatible with any value. */
export interface StoreDescription extends SerdeFormats {
  readonly name: string
  /** The name of its changelog topic, without the application id. This is the identity of the state. */
  readonly changelog: string
  /** The input topic that the store is restored from instead of `changelog`. */
  readonly restoredFrom?: string
  readonly kind?: string
  readonly windows?: string
  /** How long the store needs old changelog records. */
  readonly retentionMs?: number
  /** The format of the key bytes that choose a record's partition. */
  readonly partitionedBy?: string
  readonly isRepartitioned: boolean
  /** The value format of its input topics. */
  readonly inputValue?: string
  /** The input topics upstream of the store, and the output topics downstream. */
  readonly sources: readonly string[]
  readonly sinks: readonly string[]
  /** Only in a stored description: identifies the latest request to fill the store. */
  readonly fillId?: string
}

export interface Feed {
  /** The changelogs of all stores that the store is derived from. */
  readonly from: readonly string[]
  readonly method: FillMethod
  /** The internal topic through which it is filled. */
  readonly via?: string
  /** The topics that reach the node at which it is filled. */
  readonly inputs: readonly string[]
}

export interface RepartitionDescription extends SerdeFormats {
  /** Without the application id. */
  readonly name: string
}

export interface JoinDescription {
  readonly type: string
  /** Identify the join: the changelogs of the joined tables, or of the subscriptions of a foreign-key join. */
  readonly changelogs: readonly string[]
}

/** The state of one topology. */
export interface StateDescription {
  readonly version: number
  /** In the order of their operators, which distinguishes stores that are otherwise alike. */
  readonly stores: readonly StoreDescription[]
  readonly repartitions: readonly RepartitionDescription[]
  /** What feeds each store, by changelog. Release 0.6 did not record it. */
  readonly feeds?: Readonly<Record<string, Feed>>
  /** The joins of tables, if there are any. Releases 0.6 and 0.7 did not record them. */
  readonly joins?: readonly JoinDescription[]
}

/**
 * What an application remembers of the retention of each changelog:
 * - `created-protected`: it had a sentinel when it was created or last read.
 * - `changed`: its owner has replaced the sentinel.
 * - `reported`: it could not be given a sentinel.
 * - `warned`: release 0.9 could not read its settings, asked the operator for a sentinel, and deleted expired windows.
 * - `assumed-protected`: the same, after a later release has warned that it continues to delete them.
 */
export type ChangelogNotes = Readonly<
  Record<string, 'created-protected' | 'changed' | 'reported' | 'warned' | 'assumed-protected'>
>

/** The description of the topology that started last, with what is remembered of earlier ones. */
export interface StoredDescription extends StateDescription {
  /** Stores that a rollback left unused. */
  readonly dormant?: readonly StoreDescription[]
  /** Topics whose removal was accepted while instances were running. They are deleted once the group is empty. */
  readonly discarded?: readonly string[]
  /** The fingerprints of recent descriptions, oldest first. */
  readonly history?: readonly string[]
  /** The partition count of every internal topic that the application owns, by name. The reset tool reads this. */
  readonly topics?: Readonly<Record<string, number>>
  readonly changelogNotes?: ChangelogNotes
  /** For each changelog whose store's retention has grown, the shortest earlier one. Release 0.12 drops this field. */
  readonly formerRetentions?: Readonly<Record<string, number>>
}

export function fingerprint(value: unknown): string {
  return (murmur2(Buffer.from(JSON.stringify(value))) >>> 0).toString(16).padStart(8, '0')
}

/** Covers only the fields that release 0.6 knows, so that both releases recognize each other's history. */
export function topologyFingerprint({ version, stores, repartitions }: StateDescription): string {
  return fingerprint({ version, stores, repartitions })
}

/** No store name starts with it, so markers cannot collide with other offset metadata. */
export const FILL_MARKER_PREFIX = '#fill'

/** The key in the offset metadata for the offset of `topic` up to which a filled store was maintained. */
export function fillMarker(fillId: string, topic: string): string {
  return FILL_MARKER_PREFIX + fingerprint([fillId, topic])
}

/** Undefined for another version, and for anything that is not a description. */
export function parseDescription(text: string): StoredDescription | undefined {
  try {
    const parsed: StoredDescription = JSON.parse(text)
    const { version, stores, repartitions, dormant = [], history = [] } = parsed
    const strings = [
      ...stores
        .concat(dormant)
        .flatMap(({ name, changelog, sources, sinks }) => [name, changelog, ...sources, ...sinks]),
      ...repartitions.map(({ name }) => name),
      ...history
    ]
    return version === DESCRIPTION_VERSION && strings.every((each) => typeof each === 'string') ? parsed : undefined
  } catch {
    return undefined
  }
}
