// Finds the state stores of a Streams application in the description that it stores in a topic
// (streams/src/upgrade/description.ts), and decodes their changelog records by it. Nothing is inferred from the bytes.
import { streamsDescriptionTopic } from '@odradek/base'
import type { Clients } from '../cluster/clients.ts'
import { firstCause } from '../cluster/groups.ts'
import type { Decoded } from '../records/contents.ts'
import { readAll } from '../records/read.ts'

export interface Store {
  readonly applicationId: string
  readonly name: string
  /** Its changelog, or the input topic from which it is restored. */
  readonly topic: string
  /** `key-value`, `versioned`, `window`, `session`, or the name of an operator's buffer. Absent for a custom store. */
  readonly kind?: string | undefined
  readonly windowMs?: number | undefined
  /** The call that creates the serde, such as `number('long')`. Absent for a custom serde. */
  readonly keyFormat?: string | undefined
  readonly valueFormat?: string | undefined
}

export type StoreLayout = Pick<Store, 'kind' | 'windowMs' | 'keyFormat' | 'valueFormat'>

export interface Window {
  readonly start: number
  /** Absent if the size is not known. */
  readonly end?: number | undefined
}

const TOPIC_NAME = /^[\w.-]{1,249}$/
const PLAIN_KINDS = ['key-value', 'versioned', 'window', 'session']

/** Undefined if there is no description that the user may read, or if its partition is offline. */
export async function readStores(
  clients: Clients,
  applicationId: string,
  signal: AbortSignal
): Promise<Store[] | undefined> {
  const topic = streamsDescriptionTopic(applicationId)
  if (!TOPIC_NAME.test(topic)) return undefined

  let text: string | undefined
  try {
    const [partition] = (await clients.admin.describeTopics([topic])).get(topic)?.partitions ?? []
    if (partition?.leader === undefined) return undefined
    for await (const { rawKey, rawValue } of readAll(clients, { topic, partition: 0, from: 'oldest' }, signal)) {
      if (String(rawKey) === 'topology') text = rawValue?.toString()
    }
  } catch (error) {
    if (/^(UNKNOWN_TOPIC_OR_PARTITION|TOPIC_AUTHORIZATION_FAILED)$/.test(firstCause(error).code)) return undefined
    throw error
  }
  return text === undefined ? undefined : parseStores(applicationId, text)
}

/** An application id may contain hyphens, so each prefix of the changelog's name is a candidate. */
export async function findStore(clients: Clients, topic: string, signal: AbortSignal): Promise<Store | undefined> {
  if (!topic.endsWith('-changelog')) return undefined
  for (const { index } of topic.slice(0, -'-changelog'.length).matchAll(/(?<=.)-/g)) {
    const store = (await readStores(clients, topic.slice(0, index), signal))?.find((one) => one.topic === topic)
    if (store !== undefined) return store
  }
  return undefined
}

/** Undefined for another version, and for anything that is not a description. */
function parseStores(applicationId: string, text: string): Store[] | undefined {
  const toStore = (described: Readonly<Record<string, unknown>>): Store => {
    const field = (name: string) => (typeof described[name] === 'string' ? described[name] : undefined)
    // The only key-value stores with a retention are versioned ones.
    const kind = field('kind') === 'key-value' && described.retentionMs !== undefined ? 'versioned' : field('kind')
    const size = /^(?:sliding )?(\d+) ms/.exec(field('windows') ?? '')?.[1]
    return {
      applicationId,
      name: String(described.name),
      topic: field('restoredFrom') ?? `${applicationId}-${described.changelog}`,
      kind,
      windowMs: size === undefined ? undefined : Number(size),
      // A buffer wraps the bytes of its serdes.
      ...(PLAIN_KINDS.includes(kind ?? '') && { keyFormat: field('key'), valueFormat: field('value') })
    }
  }
  try {
    const { version, stores } = JSON.parse(text)
    return version === 1 ? stores.map(toStore) : undefined
  } catch {
    return undefined
  }
}

/** The length of the window after a key: its start and a sequence number, or a session's end and start. */
export function windowLength({ kind }: StoreLayout, key: Buffer): number {
  const length = kind === 'window' ? 12 : kind === 'session' ? 16 : 0
  return key.length < length ? 0 : length
}

export function readWindow(layout: StoreLayout, key: Buffer): Window | undefined {
  const length = windowLength(layout, key)
  if (length === 0) return undefined

  const first = Number(key.readBigInt64BE(key.length - length))
  if (layout.kind === 'session') return { start: Number(key.readBigInt64BE(key.length - 8)), end: first }
  return { start: first, end: layout.windowMs === undefined ? undefined : first + layout.windowMs }
}

const NUMBERS = new Map<string | undefined, readonly [name: string, length: number, (bytes: Buffer) => unknown]>([
  ["number('short')", ['int16', 2, (bytes) => bytes.readInt16BE()]],
  ["number('int')", ['int32', 4, (bytes) => bytes.readInt32BE()]],
  ["number('long')", ['int64', 8, (bytes) => bytes.readBigInt64BE()]],
  ["number('float')", ['float', 4, (bytes) => bytes.readFloatBE()]],
  ["number('double')", ['double', 8, (bytes) => bytes.readDoubleBE()]]
])

/** Undefined unless the format is a number, and the bytes have its length. */
export function decodeNumber(format: string | undefined, bytes: Buffer): Decoded | undefined {
  const number = NUMBERS.get(format)
  return number?.[1] === bytes.length ? { format: number[0], text: String(number[2](bytes)) } : undefined
}
