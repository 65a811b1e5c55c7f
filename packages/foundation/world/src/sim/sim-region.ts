// Simulated zero copy. Like pages in a real kernel, a region references its file until the peer has received the bytes,
// so the peer sees any change to them.
import { assert } from '@odradek/base'
import type { FileRegion, PageCache } from '../ports.ts'
import type { Inode } from './disk-image.ts'

export function simPageCache(storage: { drawsCached(): boolean; lentBytes: number }, inode: Inode): PageCache {
  const has = (position: number, length: number): boolean =>
    position + length <= inode.current.size && storage.drawsCached()
  return {
    has,
    peek: (position, target) =>
      has(position, target.length) && inode.current.read(position, target, 0, target.length) > 0,
    lend(position, length) {
      if (!has(position, length)) return undefined
      storage.lentBytes += length
      return new SimRegion(inode, position, length)
    }
  }
}

export class SimRegion implements FileRegion {
  readonly length: number
  readonly #inode: Inode
  readonly #position: number
  #isReleased = false

  constructor(inode: Inode, position: number, length: number) {
    this.#inode = inode
    this.#position = position
    this.length = length
  }

  release(): void {
    this.#isReleased = true
  }

  /** Sends the bytes from `start`. The returned function fills `target` with the file's content at that later time. */
  send(start: number, target: Buffer): () => void {
    assert(!this.#isReleased, 'a region is not released before the kernel has taken it')
    return () => void this.#inode.current.read(this.#position + start, target.fill(0), 0, target.length)
  }
}
