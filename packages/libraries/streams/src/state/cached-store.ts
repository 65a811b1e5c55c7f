// The base class of stores that can cache changes (change-cache.ts). `KOut` and `V` are the types that users see, and
// `K` and `Raw` are the types of the serdes.
import type { Serde } from '@odradek/client'
import type { RecordHeader } from '@odradek/protocol'
import { callsUserCode } from '../serdes/stored-json.ts'
import { fromLatin1 } from './bytes.ts'
import type { HeldChange } from './change-cache.ts'
import { toBuffer } from './sorted-bytes.ts'
import type { StoreContext } from './state-store.ts'
import { StoreBase } from './store-base.ts'

/** `before` and `after` are null when there is no value. */
export type ChangeListener<K, V> = (key: K, after: V | null, before: V | null) => void

export abstract class CachedStore<K, Raw, KOut, V> extends StoreBase<K, Raw> {
  #listener: ChangeListener<KOut, V> | undefined
  #readsBefore = true

  override init(context: StoreContext): void {
    super.init(context)
    if (context.cache !== undefined) context.cache.onRelease = (change) => this.#release(change)
  }

  /**
   * Registers a listener that receives each flushed change, in the context of the record that caused it. Returns false
   * if the store has no cache, in which case the processor must forward its changes itself. Without `needsBefore`, the
   * listener may receive null instead of the previous value.
   */
  listen(listener: ChangeListener<KOut, V>, { needsBefore = true } = {}): boolean {
    this.#listener = listener
    this.#readsBefore = needsBefore || callsUserCode(this.valueSerde as Serde<unknown>)
    return this.context.cache !== undefined
  }

  get isCached(): boolean {
    return this.context.cache !== undefined
  }

  flush(): void {
    this.context.cache?.flush()
  }

  close(): void {
    this.context.cache?.close()
  }

  protected abstract entryKey(key: Buffer): KOut
  protected abstract decode(stored: Buffer): V
  /** `timestamp` replaces the current record's, for an entry that has no timestamp of its own. */
  protected abstract logChange(
    key: Buffer,
    stored: Buffer | null,
    headers?: readonly RecordHeader[],
    timestamp?: number
  ): void

  /** Logs an entry that has not changed. A cached change is logged when it is forwarded, and not before. */
  protected logAgain(key: string, stored: Buffer, timestamp: number): void {
    if (this.context.cache?.has(key) !== true) this.logChange(fromLatin1(key), stored, undefined, timestamp)
  }

  /** Logs a change, or adds it to the cache if the store has one. */
  protected changed(change: HeldChange): void {
    if (this.context.cache === undefined) this.logChange(fromLatin1(change.key), change.after, change.headers)
    else this.context.cache.hold(change)
  }

  #release({ key, before, after, headers }: HeldChange): void {
    const listener = this.#listener
    // The key was added and deleted again, so later processors need no change.
    if (listener !== undefined && after === null && before === undefined) return
    const bytes = fromLatin1(key)
    this.logChange(bytes, after, headers)
    listener?.(
      this.entryKey(bytes),
      after === null ? null : this.decode(after),
      before === undefined || !this.#readsBefore ? null : this.decode(toBuffer(before))
    )
  }
}
