// A sorted map in an LMDB database. LMDB accepts keys of 1 to 1978 bytes, but record keys can have any length. A long
// key is stored as its prefix plus its hash, and the remainder of the key is prepended to the value. The value of the
// empty key is stored in a separate database.
import { createHash } from 'node:crypto'
import { toLatin1 } from '../bytes.ts'
import { intBytes } from '../record-context.ts'
import { type Entry, inOrder, type Range } from '../sorted-bytes.ts'
import type { DiskMap } from './disk-bytes.ts'

/**
 * The subset of the `lmdb` API that is used. Its types are declared here because the package is optional. `Key` is the
 * type of the keys that it returns.
 */
export interface Database<Key = Buffer> {
  get(key: Key): Buffer | undefined
  getBinary(key: Buffer): Buffer | undefined
  /** Writes at once in a synchronous transaction. In a batch the writer thread reads the value later. */
  put(key: Key | Buffer, value: Uint8Array): unknown
  remove(key: Key): unknown
  getRange(range: {
    readonly start?: Key
    readonly end?: Key
    readonly reverse?: boolean
  }): Iterable<{ key: Key; value: Buffer }>
  getKeys(range: { readonly start?: Key; readonly offset: number; readonly limit: number }): Iterable<Key>
  getStats(): object
  clearSync(): void
}

/**
 * The settings of a map's database. It stores the same bytes as with `lmdb`'s binary encodings, which would allocate an
 * ArrayBuffer for each key and value that they read.
 */
export const MAP_ENCODING = {
  keyEncoder: {
    writeKey(key: string | Buffer, target: Buffer, start: number): number {
      if (typeof key !== 'string') target.set(key, start)
      else for (let at = 0; at < key.length; at++) target[start + at] = key.charCodeAt(at)
      return start + key.length
    },
    readKey: (source: Buffer, start: number, end: number): string => source.toString('latin1', start, end)
  },
  encoder: {
    encode: (value: Uint8Array): Uint8Array => value,
    /** `lmdb` reuses `source`, and overrides its `length`. */
    decode(source: Uint8Array): Buffer {
      const value = Buffer.allocUnsafe(source.length)
      Buffer.prototype.copy.call(source, value, 0, 0, source.length)
      return value
    }
  }
}

const KEY_BYTES_MAX = 1978
const HEAD_BYTES = KEY_BYTES_MAX - 32

export class LmdbMap implements DiskMap {
  readonly #db: Database<string>
  readonly #emptyKeys: Database
  readonly #name: Buffer

  constructor(name: string, { db, emptyKeys }: { readonly db: Database<string>; readonly emptyKeys: Database }) {
    this.#db = db
    this.#emptyKeys = emptyKeys
    this.#name = Buffer.from(name)
  }

  get(key: string): Buffer | undefined {
    if (key === '') return this.#emptyKeys.getBinary(this.#name)
    const found = this.#db.get(storedKey(key))
    return key.length < KEY_BYTES_MAX ? found : found?.subarray(4 + key.length - HEAD_BYTES)
  }

  put(key: Buffer, value: Uint8Array): void {
    if (key.length === 0) this.#emptyKeys.put(this.#name, value)
    else if (key.length < KEY_BYTES_MAX) this.#db.put(key, value)
    else
      this.#db.put(
        storedKey(toLatin1(key)),
        Buffer.concat([intBytes(key.length - HEAD_BYTES), key.subarray(HEAD_BYTES), value])
      )
  }

  remove(key: string): void {
    if (key === '') this.#emptyKeys.remove(this.#name)
    else this.#db.remove(storedKey(key))
  }

  read({ from = '', to, reverse = false }: Range, limit: number): Entry[] {
    if (to !== undefined && to <= from) return []
    const lowest = from.slice(0, HEAD_BYTES)
    const highest =
      to === undefined || to.length < HEAD_BYTES ? to : to.slice(0, HEAD_BYTES).padEnd(KEY_BYTES_MAX, '\xff')
    const start = reverse ? highest : lowest
    const found: Entry[] = []
    let lastHead = ''
    // For a bound that is absent instead of undefined, lmdb uses a default key, which excludes the lowest binary keys.
    for (const stored of this.#db.getRange({ start: start || undefined, end: undefined, reverse })) {
      const entry = toEntry(stored)
      const [key] = entry
      const head = key.slice(0, HEAD_BYTES)
      if (reverse ? head < lowest : highest !== undefined && head > highest) break
      // Long keys with the same prefix are stored in hash order, so all of them must be read and sorted.
      if (found.length >= limit && head !== lastHead) break
      lastHead = head
      if (key >= from && (to === undefined || key < to)) found.push(entry)
    }
    const ofEmptyKey = from === '' ? this.get('') : undefined
    if (ofEmptyKey !== undefined) found.push(['', ofEmptyKey])
    return inOrder(found, reverse).slice(0, limit)
  }

  hasMoreKeys({ first, last }: { readonly first: string; readonly last: string }, count: number): boolean {
    const start = first.slice(0, HEAD_BYTES) || undefined
    const [key] = [...this.#db.getKeys({ start, offset: count, limit: 1 })]
    return key !== undefined && key.slice(0, HEAD_BYTES) <= last
  }

  count(): number {
    return (this.#db.getStats() as { entryCount: number }).entryCount + (this.get('') === undefined ? 0 : 1)
  }

  clear(): void {
    this.#db.clearSync()
    this.remove('')
  }
}

function storedKey(key: string): string {
  if (key.length < KEY_BYTES_MAX) return key
  return key.slice(0, HEAD_BYTES) + toLatin1(createHash('sha256').update(key, 'latin1').digest())
}

function toEntry({ key, value }: { readonly key: string; readonly value: Buffer }): Entry {
  if (key.length < KEY_BYTES_MAX) return [key, value]
  const end = 4 + value.readInt32BE(0)
  return [key.slice(0, HEAD_BYTES) + toLatin1(value.subarray(4, end)), value.subarray(end)]
}
