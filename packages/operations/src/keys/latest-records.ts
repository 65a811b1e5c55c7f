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
const SCHEMA_HEADERS = ['__key_schema_id', '__value_schema_id']

/** Compaction works within a partition, so a key has one id in each. A long key is abbreviated with its hash. */
function createId(key: Buffer, partition: number): string {
  const hash = key.length > ID_KEY_BYTES ? createHash('sha256').update(key).digest('base64') : ''
  return `${key.toString('latin1', 0, ID_KEY_BYTES)}${hash}\0${String(partition).padStart(10, '0')}`
}

/** A view would keep its whole fetch response or pool in memory. */
function copy(bytes: Uint8Array): Buffer {
  return Buffer.from(new Uint8Array(bytes).buffer)
}

const sizeOf = ({ rawKey, rawValue, headers }: Latest): number =>
  headers.reduce((sum, { value }) => sum + value.length, rawKey.length + (rawValue?.length ?? 0))

export class LatestRecords {
  readonly #options: Required<LatestOptions>
  readonly #byId = new Map<string, Latest>()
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
    const { after, isVersioned, keysMax } = this.#options
    const { partition, offset, timestamp } = record
    const id = createId(key, partition)
    if (id <= after || (this.#ceiling !== undefined && id > this.#ceiling)) return

    const known = this.#byId.get(id)
    if (known !== undefined) {
      const age = (isVersioned ? known.timestamp - timestamp : 0) || known.offset - offset
      if (age >= 0) return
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

  /** The keys that have a value, in order. */
  list(): Latest[] {
    return [...this.#byId.values()].filter(({ rawValue }) => rawValue !== null).sort((a, b) => (a.id < b.id ? -1 : 1))
  }

  #dropLastHalf(): void {
    const ids = [...this.#byId.keys()].sort()
    for (const id of ids.splice(ids.length >> 1)) {
      this.#bytes -= sizeOf(this.#byId.get(id) as Latest)
      this.#byId.delete(id)
    }
    this.#ceiling = ids.at(-1)
  }
}
