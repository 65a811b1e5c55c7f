// Keeps the latest record of the first keys after a cursor, in bounded memory, while records arrive in any order.
// When it is full it drops its last keys and lowers its ceiling. The ceiling never rises, so every key below it has
// been compared with all of its records. Tombstones are kept, because they may hide records that arrive later.
import { createHash } from 'node:crypto'
import type { ConsumerRecord } from '@odradek/client'

export interface Latest {
  /** Orders the keys, and serves as the cursor. */
  readonly id: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly rawKey: Buffer
  readonly rawValue: Buffer | null
  /** Only those with schema ids. */
  readonly headers: readonly { readonly key: string; readonly value: Buffer }[]
}

/** The latest record of a key in one partition, without its content. */
export interface Sibling extends Pick<Latest, 'partition' | 'offset' | 'timestamp'> {
  readonly isDeleted: boolean
}

export interface LatestOptions {
  readonly after: string
  /** The latest record is the one with the highest timestamp, instead of the highest offset. */
  readonly isVersioned: boolean
  readonly keysMax?: number
}

type Offered = Pick<ConsumerRecord, 'partition' | 'offset' | 'timestamp' | 'rawValue' | 'header'>

const KEYS_MAX = 20_000
const BYTES_MAX = 8 * 2 ** 20
const ID_KEY_BYTES = 256
const PARTITION_DIGITS = 10
const SCHEMA_HEADERS = ['__key_schema_id', '__value_schema_id']

/** Compaction works within a partition, so a key has one id in each. A long key is abbreviated with its hash. */
function createId(key: Buffer, partition: number): string {
  const hash = key.length > ID_KEY_BYTES ? createHash('sha256').update(key).digest('base64') : ''
  return `${key.toString('latin1', 0, ID_KEY_BYTES)}${hash}\0${String(partition).padStart(PARTITION_DIGITS, '0')}`
}

const withoutPartition = (id: string): string => id.slice(0, -PARTITION_DIGITS)

const toSibling = ({ partition, offset, timestamp, rawValue }: Omit<Offered, 'header'>): Sibling => ({
  partition,
  offset,
  timestamp,
  isDeleted: rawValue === null
})

/** A view would keep its whole fetch response or pool in memory. */
function copy(bytes: Uint8Array): Buffer {
  return Buffer.from(new Uint8Array(bytes).buffer)
}

const sizeOf = ({ rawKey, rawValue, headers }: Latest): number =>
  headers.reduce((sum, { value }) => sum + value.length, rawKey.length + (rawValue?.length ?? 0))

export class LatestRecords {
  readonly #options: Required<LatestOptions>
  readonly #byId = new Map<string, Latest>()
  /** The cursor and the ceiling can fall between the partitions of one key. This has the partitions beyond them. */
  readonly #outside = new Map<string, Sibling>()
  #bytes = 0
  #ceiling: string | undefined

  constructor(options: LatestOptions) {
    this.#options = { keysMax: KEYS_MAX, ...options }
  }

  /** The last id that is covered, if later keys were dropped. */
  get ceiling(): string | undefined {
    return this.#ceiling
  }

  add(key: Buffer, record: Offered): void {
    const { after, keysMax } = this.#options
    const { partition, offset, timestamp } = record
    const id = createId(key, partition)
    if (id <= after || (this.#ceiling !== undefined && id > this.#ceiling)) {
      this.#addOutside(id, record)
      return
    }

    const known = this.#byId.get(id)
    if (known !== undefined) {
      if (!this.#isOlder(known, record)) return
      this.#bytes -= sizeOf(known)
    }

    const { rawValue } = record
    const headers = SCHEMA_HEADERS.flatMap((name) => {
      const value = record.header(name)
      return value ? [{ key: name, value: copy(value) }] : []
    })
    const rawKey = known?.rawKey ?? copy(key)
    const latest = { id, partition, offset, timestamp, rawKey, rawValue: rawValue && copy(rawValue), headers }
    this.#byId.set(id, latest)
    this.#bytes += sizeOf(latest)
    while (this.#byId.size > 1 && (this.#byId.size > keysMax || this.#bytes > BYTES_MAX)) this.#dropLastHalf()
  }

  /** The keys that have a value, in order. `newer` is the key's newest record, if another partition has it. */
  list(): (Latest & { readonly newer: Sibling | undefined })[] {
    const newest = new Map<string, Sibling>()
    const inside = Array.from(this.#byId, ([id, one]) => [id, toSibling(one)] as const)
    for (const [id, one] of [...inside, ...this.#outside]) {
      const known = newest.get(withoutPartition(id))
      // Timestamps cannot order a tie. It is reported on the lower partition, because partitions are only added.
      if (known === undefined || (one.timestamp - known.timestamp || one.partition - known.partition) > 0)
        newest.set(withoutPartition(id), one)
    }

    return [...this.#byId.values()]
      .filter(({ rawValue }) => rawValue !== null)
      .sort((a, b) => (a.id < b.id ? -1 : 1))
      .map((one) => {
        const found = newest.get(withoutPartition(one.id))
        return { ...one, newer: found?.partition === one.partition ? undefined : found }
      })
  }

  #isAtEdge(id: string): boolean {
    const key = withoutPartition(id)
    return this.#options.after.startsWith(key) || this.#ceiling?.startsWith(key) === true
  }

  #addOutside(id: string, record: Omit<Offered, 'header'>): void {
    if (!this.#isAtEdge(id)) return
    const known = this.#outside.get(id)
    if (known === undefined || this.#isOlder(known, record)) this.#outside.set(id, toSibling(record))
  }

  #isOlder(a: Pick<Latest, 'offset' | 'timestamp'>, b: Pick<Latest, 'offset' | 'timestamp'>): boolean {
    return ((this.#options.isVersioned ? a.timestamp - b.timestamp : 0) || a.offset - b.offset) < 0
  }

  #dropLastHalf(): void {
    const ids = [...this.#byId.keys()].sort()
    const dropped = ids.splice(ids.length >> 1)
    this.#ceiling = ids.at(-1)
    for (const id of this.#outside.keys()) {
      if (!this.#isAtEdge(id)) this.#outside.delete(id)
    }
    for (const id of dropped) {
      const latest = this.#byId.get(id) as Latest
      this.#addOutside(id, latest)
      this.#bytes -= sizeOf(latest)
      this.#byId.delete(id)
    }
  }
}
