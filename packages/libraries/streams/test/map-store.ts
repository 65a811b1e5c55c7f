// A store as a user would write it. Its entries and its checkpoint outlive `close`, as those of a file do.
import type { BytesStore } from '../src/index.ts'

export class MapStore implements BytesStore {
  readonly entries = new Map<string, Buffer>()
  isClosed = false
  #checkpoint: string | undefined

  get(key: Buffer): Buffer | undefined {
    return this.entries.get(key.toString('hex'))
  }

  put(key: Buffer, value: Buffer): void {
    this.entries.set(key.toString('hex'), value)
  }

  delete(key: Buffer): void {
    this.entries.delete(key.toString('hex'))
  }

  range({ from, to, reverse }: Parameters<BytesStore['range']>[0]): [Buffer, Buffer][] {
    const all = [...this.entries].map(([key, value]): [Buffer, Buffer] => [Buffer.from(key, 'hex'), value])
    const found = all.filter(([key]) => key.compare(from) >= 0 && (to === undefined || key.compare(to) < 0))
    return found.sort(([a], [b]) => (reverse ? b.compare(a) : a.compare(b)))
  }

  clear(): void {
    this.entries.clear()
  }

  approximateNumEntries(): number {
    return this.entries.size
  }

  commit(checkpoint: string): void {
    this.#checkpoint = checkpoint
  }

  checkpoint(): string | undefined {
    return this.#checkpoint
  }

  close(): void {
    this.isClosed = true
  }
}
