// Stores source offsets. Keys and values are JSON in the format of Java workers: [connector, partition] → offset.

import { stringsInHashOrder } from '@odradek/java'
import { JsonConverter } from '../converters/json-converter.ts'
import { markedEntries, markedObject } from '../data/floats.ts'
import { type ConnectObject, type ConnectValue, isObject } from '../data/value.ts'

const json = new JsonConverter({ 'schemas.enable': 'false' })

export interface OffsetEntry {
  readonly partition: ConnectObject
  readonly offset: ConnectObject
}

/** A null offset deletes the partition's entry. */
export interface ConnectorOffset {
  readonly partition: ConnectObject
  readonly offset: ConnectObject | null
}

/** Reads and stores the offsets of tasks. */
export interface SourceOffsets {
  /** Catches up with the offsets that other workers have written. */
  refresh(): Promise<void>
  get(connector: string, partition: ConnectObject): ConnectObject | undefined
  offsetEntries(connector: string): OffsetEntry[]
  put(connector: string, entries: readonly ConnectorOffset[]): Promise<void>
}

/** The offset operations that a task uses, possibly from another process. */
export interface TaskOffsets extends Pick<SourceOffsets, 'refresh' | 'put'> {
  get(connector: string, partition: ConnectObject): ConnectObject | undefined | Promise<ConnectObject | undefined>
}

/** A map of bytes to bytes; entries are durable when `write` resolves. */
export interface OffsetBacking {
  load(): Promise<Map<string, Buffer>>
  write(entries: ReadonlyMap<string, Buffer | null>): Promise<void>
  /** Only present if other workers write too. The map returned by `load` is then updated with their changes. */
  refresh?(): Promise<void>
}

export class OffsetStore implements SourceOffsets {
  readonly #backing: OffsetBacking
  #entries = new Map<string, Buffer>()

  constructor(backing: OffsetBacking) {
    this.#backing = backing
  }

  async start(): Promise<void> {
    this.#entries = await this.#backing.load()
  }

  async refresh(): Promise<void> {
    await this.#backing.refresh?.()
  }

  get(connector: string, partition: ConnectObject): ConnectObject | undefined {
    const bytes = this.#entries.get(offsetKey(connector, partition))
    return bytes === undefined ? undefined : parseOffset(bytes)
  }

  offsetEntries(connector: string): OffsetEntry[] {
    return [...this.#entries].flatMap(([key, value]) => {
      const [owner, partition] = parseKey(key) ?? []
      return owner === connector && partition !== undefined && isObject(partition)
        ? [{ partition, offset: json.toConnect(value).value as ConnectObject }]
        : []
    })
  }

  async put(connector: string, entries: readonly ConnectorOffset[]): Promise<void> {
    const changes = offsetRecords(connector, entries)
    await this.#backing.write(changes)
    if (this.#backing.refresh !== undefined) return
    for (const [key, value] of changes) {
      if (value === null) this.#entries.delete(key)
      else this.#entries.set(key, value)
    }
  }
}

export function offsetRecords(connector: string, entries: readonly ConnectorOffset[]): Map<string, Buffer | null> {
  return new Map(
    entries.map(({ partition, offset }) => [
      offsetKey(connector, partition),
      offset && json.fromConnect(null, withTaggedDates(offset))
    ])
  )
}

/** Serializes an offset or a source partition for storage. Throws a DataError if it cannot be represented as JSON. */
export function formatOffset(offset: ConnectObject | null): string {
  return String(json.fromConnect(null, offset && withTaggedDates(offset)))
}

export function parseOffset(text: string | Buffer): ConnectObject {
  return withDates(json.toConnect(Buffer.from(text)).value as ConnectObject)
}

/** Identifies a partition of a source in memory. JSON.stringify would throw for a bigint. */
export function partitionText(partition: ConnectObject): string {
  return String(json.fromConnect(null, partition))
}

/** Tolerates malformed keys, because operators write offsets to the topic by hand, and a mistyped key stays there. */
function parseKey(key: string): [string, ConnectObject] | undefined {
  try {
    const { value } = json.toConnect(Buffer.from(key))
    return Array.isArray(value) ? (value as [string, ConnectObject]) : undefined
  } catch {
    return undefined
  }
}

/** Java workers compare keys byte by byte, so a partition's entries must be in the order of Java's HashMap. */
function offsetKey(connector: string, partition: ConnectObject): string {
  const ordered = stringsInHashOrder(Object.keys(partition).sort()).map((name) => [name, partition[name]])
  return String(json.fromConnect(null, [connector, withTaggedDates(Object.fromEntries(ordered))]))
}

/**
 * Stores a Date as `{"$date":"…"}`. It must be read back as a Date, because sources compare offsets with timestamps in
 * their data.
 */
function withTaggedDates(position: ConnectObject): ConnectObject {
  return mapEntries(position, (value) => (value instanceof Date ? { $date: value } : value))
}

function withDates(position: ConnectObject): ConnectObject {
  return mapEntries(position, (value) =>
    isObject(value) && typeof value.$date === 'string' && !Object.keys(value).some((name) => name !== '$date')
      ? new Date(value.$date)
      : value
  )
}

function mapEntries(position: ConnectObject, change: (value: ConnectValue) => ConnectValue): ConnectObject {
  if (!isObject(position)) return position
  return markedObject(markedEntries(position).map(([name, value, mark]) => [name, change(value), mark]))
}
