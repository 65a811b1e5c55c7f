// The stored format: plain JSON that describes an application's state. It contains no topic ids, offsets or
// subtopology numbers, so it stays valid in a mirrored or restored cluster. Readers ignore unknown fields; a change
// that older readers would misunderstand needs a new `version`.
import { murmur2 } from '@odradek/base'
import type { SerdeFormats } from '../serdes/serde-format.ts'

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
}

export interface RepartitionDescription extends SerdeFormats {
  /** Without the application id. */
  readonly name: string
}

/** The state of one topology. */
export interface StateDescription {
  readonly version: number
  /** In the order of their operators, which distinguishes stores that are otherwise alike. */
  readonly stores: readonly StoreDescription[]
  readonly repartitions: readonly RepartitionDescription[]
}

/** The description of the topology that started last, with what is remembered of earlier ones. */
export interface StoredDescription extends StateDescription {
  /** Stores that a rollback left unused. */
  readonly dormant?: readonly StoreDescription[]
  /** The fingerprints of recent descriptions, oldest first. */
  readonly history?: readonly string[]
  /** The partition count of every internal topic that the application owns, by name. The reset tool reads this. */
  readonly topics?: Readonly<Record<string, number>>
}

export function fingerprint(value: unknown): string {
  return (murmur2(Buffer.from(JSON.stringify(value))) >>> 0).toString(16).padStart(8, '0')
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
