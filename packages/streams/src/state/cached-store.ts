// The base class of stores that can cache changes (change-cache.ts). `KOut` and `V` are the types that users see, and
// `K` and `Raw` are the types of the serdes.
import type { RecordHeader } from '@odradek/protocol'
import { fromLatin1 } from './bytes.ts'
import type { HeldChange } from './change-cache.ts'
import type { StoreContext } from './state-store.ts'
import { StoreBase } from './store-base.ts'

/** `before` and `after` are null when there is no value. */
export type ChangeListener<K, V> = (key: K, after: V | null, before: V | null) => void

export abstract class CachedStore<K, Raw, KOut, V> extends StoreBase<K, Raw> {
  #listener: ChangeListener<KOut, V> | undefined

  override init(context: StoreContext): void {
    super.init(context)
    if (context.cache !== undefined) context.cache.onRelease = (change) => this.#release(change)
  }

  /**
   * Registers a listener that receives each flushed change, in the context of the record that caused it. Returns false
   * if the store has no cache, in which case the processor must forward its changes itself.
   */
  listen(listener: ChangeListener<KOut, V>): boolean {
    this.#listener = listener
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
      before === undefined ? null : this.decode(before)
    )
  }
}
