// Decides whether a write runs on the event loop or on the libuv thread pool. On the event loop, a write is a copy into
// the page cache that saves two thread switches, but a hung disk then blocks the whole process.

/** A longer copy would delay other requests. */
export const LOOP_BYTES_MAX = 64 * 1024

export interface DiskUse {
  /** False if the node must keep running while this disk hangs. */
  readonly mayBlock?: boolean
  /** The saving matters only to a busy node. Without a watch, a node counts as busy. */
  readonly watch?: { readonly isBusy: boolean }
}

export function writesInLoop(bytes: number, { mayBlock = true, watch }: DiskUse): boolean {
  return mayBlock && (watch?.isBusy ?? true) && bytes <= LOOP_BYTES_MAX
}

/** Opening and closing small files can also block, so they run on the event loop only with a watchdog. */
export function handlesFilesInLoop(use: DiskUse): boolean {
  return use.watch !== undefined && writesInLoop(0, use)
}

/** For non-blocking reads, which are safe on the event loop with any disk. */
export function readsInLoop(bytes: number, { watch }: DiskUse): boolean {
  return watch?.isBusy === true && bytes > 0 && bytes <= LOOP_BYTES_MAX
}
